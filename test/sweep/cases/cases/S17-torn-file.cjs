// https://github.com/pixlcore/xyops/issues/433: the settings are overwritten in place; an empty file stops each start.
const fs = require('node:fs');

exports.app = ({ bug }) => {
  const settings = fs.existsSync('/data/settings') ? JSON.parse(fs.readFileSync('/data/settings')) : {};
  return {
    use: (id) => {
      fs.writeFileSync(bug ? '/data/settings' : '/data/draft', JSON.stringify({ ...settings, id }), {
        flush: true,
      });
      if (!bug) fs.renameSync('/data/draft', '/data/settings');
    },
  };
};
