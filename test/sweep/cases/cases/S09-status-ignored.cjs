// https://github.com/openai/evals/issues/1819: errors of the network count, but any status is taken for success.
const fs = require('node:fs');

exports.hasItems = true;
exports.routes = () => ({
  events: (id) => {
    if (fs.existsSync('/tmp/busy')) throw new Error('busy');
    return id
      ? fs.appendFileSync('/tmp/events', `${id} `)
      : fs.readFileSync('/tmp/events', 'utf8').split(' ');
  },
});
exports.app = ({ bug, request, ask }) => ({
  use: (id) => (bug ? request : ask)('POST', `/events/${id}`),
  list: () => ask('GET', '/events'),
});
