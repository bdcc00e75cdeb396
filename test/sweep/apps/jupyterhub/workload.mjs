// Creates and lists JupyterHub users. The name of a user encodes the id of the item.
const PAGE_SIZE = 200;
const headers = { authorization: 'token example-service-token' };

export const workloads = {
  users: {
    clients: 2,
    every: '300ms',
    submit: ({ url, id }) => fetch(`${url}/hub/api/users/${toUserName(id)}`, { method: 'POST', headers }),

    async list({ url }) {
      const ids = [];
      for (let offset = 0; ; offset += PAGE_SIZE) {
        const response = await fetch(`${url}/hub/api/users?limit=${PAGE_SIZE}&offset=${offset}`, { headers });
        if (!response.ok) throw new Error(`Listing the users failed with status ${response.status}.`);

        const users = await response.json();
        for (const user of users) ids.push(toItemId(user.name));
        if (users.length < PAGE_SIZE) return ids;
      }
    },
  },
};

/** JupyterHub converts names to lower case, so a capital letter becomes an underscore and the small letter. */
function toUserName(id) {
  return id.replace(/[A-Z]/g, (letter) => `_${letter.toLowerCase()}`);
}

function toItemId(userName) {
  return userName.replace(/_([a-z])/g, (_match, letter) => letter.toUpperCase());
}
