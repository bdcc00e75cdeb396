// https://github.com/elizaOS/eliza/issues/11222
// The store judges its lock file by pid alone, so in a container it cannot start after an unclean stop.
const { call, serve } = require('/common/lib.cjs');

serve(8080, {
  'POST /notes': ({ id }) => call('POST', `http://store:9000/notes/${encodeURIComponent(id)}`),
  'GET /notes': () => call('GET', 'http://store:9000/notes', 4000),
});
