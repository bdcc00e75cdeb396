// Ordinary calls of Gitea's API, as its users' tests would make them. Each prepares its own data.
const REPOSITORY = '/repos/example/items';
const headers = {
  authorization: 'token 0123456789abcdef0123456789abcdef01234567',
  'content-type': 'application/json',
};

async function call({ url, signal }, method, path, body) {
  const response = await fetch(`${url}/api/v1${path}`, {
    method,
    headers,
    signal,
    body: JSON.stringify(body),
  });
  const text = await response.text();
  if (!response.ok) throw new Error(`${method} ${path} failed with status ${response.status}`);
  return text === '' ? null : JSON.parse(text);
}

async function createIssue(test) {
  const { number } = await call(test, 'POST', `${REPOSITORY}/issues`, { title: test.id });
  return `${REPOSITORY}/issues/${number}`;
}

export async function setup(test) {
  await call(test, 'POST', '/orgs', { username: 'company' });
}

const createLabel = (test) => call(test, 'POST', `${REPOSITORY}/labels`, { name: test.id, color: '#aabbcc' });
const createTeam = (test) =>
  call(test, 'POST', '/orgs/company/teams', { name: test.id, permission: 'read', units: ['repo.code'] });
const createComment = async (test) =>
  call(test, 'POST', `${await createIssue(test)}/comments`, { body: test.id });
const toName = ({ id }) => `v${id.replace('-', '')}`;

const calls = {
  close: async (test) => call(test, 'PATCH', await createIssue(test), { state: 'closed' }),
  assign: async (test) => call(test, 'PATCH', await createIssue(test), { assignees: ['example'] }),
  remove: async (test) => call(test, 'DELETE', await createIssue(test)),
  react: async (test) => call(test, 'POST', `${await createIssue(test)}/reactions`, { content: '+1' }),
  track: async (test) => call(test, 'POST', `${await createIssue(test)}/times`, { time: 60 }),
  editComment: async (test) => {
    const { id } = await createComment(test);
    await call(test, 'PATCH', `${REPOSITORY}/issues/comments/${id}`, { body: `${test.id} again` });
  },
  removeComment: async (test) => {
    const { id } = await createComment(test);
    await call(test, 'DELETE', `${REPOSITORY}/issues/comments/${id}`);
  },
  label: async (test) => {
    const { id } = await createLabel(test);
    await call(test, 'POST', `${await createIssue(test)}/labels`, { labels: [id] });
  },
  schedule: async (test) => {
    const { id } = await call(test, 'POST', `${REPOSITORY}/milestones`, { title: test.id });
    await call(test, 'PATCH', await createIssue(test), { milestone: id });
  },
  join: async (test) => {
    const { id } = await createTeam(test);
    await call(test, 'PUT', `/teams/${id}/members/example`);
  },
  release: (test) => call(test, 'POST', `${REPOSITORY}/releases`, { tag_name: test.id, draft: true }),
  protect: (test) => call(test, 'POST', `${REPOSITORY}/branch_protections`, { rule_name: test.id }),
  variable: (test) => call(test, 'POST', `${REPOSITORY}/actions/variables/${toName(test)}`, { value: 'x' }),
  secret: (test) => call(test, 'PUT', `${REPOSITORY}/actions/secrets/${toName(test)}`, { data: 'x' }),
  email: (test) => call(test, 'POST', '/user/emails', { emails: [`${test.id}@company.example`] }),
};

export const workloads = { api: { clients: 2, every: '100ms', calls } };
