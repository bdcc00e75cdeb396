// Creates and lists the issues of one Redmine project. The subject of an issue is the id of the item.
const PAGE_SIZE = 100;
const headers = {
  'x-redmine-api-key': '0123456789abcdef0123456789abcdef01234567',
  'content-type': 'application/json',
};

export const workloads = {
  issues: {
    clients: 2,
    every: '300ms',
    submit({ url, id }) {
      const body = JSON.stringify({ issue: { project_id: 'items', subject: id } });
      return fetch(`${url}/issues.json`, { method: 'POST', headers, body });
    },

    async list({ url }) {
      // A late commit shifts the pages. The map keeps an issue that appears on two pages from counting as a duplicate.
      const subjectsByIssueId = new Map();
      for (let offset = 0; ; offset += PAGE_SIZE) {
        const query = `status_id=*&sort=id&limit=${PAGE_SIZE}&offset=${offset}`;
        const response = await fetch(`${url}/issues.json?${query}`, { headers });
        if (!response.ok) throw new Error(`Listing the issues failed with status ${response.status}.`);

        const { issues } = await response.json();
        for (const issue of issues) subjectsByIssueId.set(issue.id, issue.subject);
        if (issues.length < PAGE_SIZE) return [...subjectsByIssueId.values()];
      }
    },
  },
};
