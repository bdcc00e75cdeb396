// Creates and lists the issues of one Gitea repository. The title of an issue is the id of the item.
const ISSUES_PATH = '/api/v1/repos/example/items/issues';
const PAGE_SIZE = 50;
const headers = {
  authorization: 'token 0123456789abcdef0123456789abcdef01234567',
  'content-type': 'application/json',
};

export const workloads = {
  issues: {
    clients: 2,
    every: '300ms',
    submit: ({ url, id }) =>
      fetch(url + ISSUES_PATH, { method: 'POST', headers, body: JSON.stringify({ title: id }) }),

    async list({ url }) {
      // A new issue shifts the pages. The map keeps an issue that appears on two pages from counting as a duplicate.
      const titlesByIssueId = new Map();
      for (let page = 1; ; page++) {
        const response = await fetch(`${url}${ISSUES_PATH}?state=all&limit=${PAGE_SIZE}&page=${page}`, {
          headers,
        });
        if (!response.ok) throw new Error(`Listing the issues failed with status ${response.status}.`);

        const issues = await response.json();
        for (const issue of issues) titlesByIssueId.set(issue.id, issue.title);
        if (issues.length < PAGE_SIZE) return [...titlesByIssueId.values()];
      }
    },
  },
};
