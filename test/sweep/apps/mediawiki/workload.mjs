// Creates and lists MediaWiki pages as an anonymous user. The title of a page is a prefix and the id of the item.

// MediaWiki capitalises the first letter of a title, so the prefix protects the id.
const TITLE_PREFIX = 'Item-';
const ANONYMOUS_CSRF_TOKEN = '+\\';

export const workloads = {
  pages: {
    clients: 2,
    every: '300ms',
    async submit({ url, id }) {
      const edit = {
        action: 'edit',
        format: 'json',
        title: TITLE_PREFIX + id,
        text: id,
        token: ANONYMOUS_CSRF_TOKEN,
      };
      const response = await fetch(`${url}/api.php`, { method: 'POST', body: new URLSearchParams(edit) });
      if (!response.ok) return response;

      const result = await readResult(response.clone());
      if (result.edit?.result !== 'Success') throw new Error(`The edit failed: ${JSON.stringify(result)}`);
      return response;
    },

    async list({ url }) {
      const query = {
        action: 'query',
        format: 'json',
        list: 'allpages',
        apprefix: TITLE_PREFIX,
        aplimit: 'max',
      };
      const ids = [];
      let continuation = {};
      while (continuation) {
        const response = await fetch(`${url}/api.php?${new URLSearchParams({ ...query, ...continuation })}`);
        if (!response.ok) throw new Error(`Listing the pages failed with status ${response.status}.`);

        const result = await readResult(response);
        for (const page of result.query.allpages) ids.push(page.title.slice(TITLE_PREFIX.length));
        continuation = result.continue;
      }
      return ids;
    },
  },
};

/** Parses a response of the API, and throws the error that MediaWiki may report despite the status 200. */
async function readResult(response) {
  const result = await response.json();
  if (result.error) throw new Error(`${result.error.code}: ${result.error.info}`);
  return result;
}
