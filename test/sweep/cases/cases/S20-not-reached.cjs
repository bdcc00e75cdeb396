// Own, for the verdict. A daily import runs for 6 s after the day's first request. Any error in it ends the process.
// VARIANT=always lets it run all the time, as a control.
const fs = require('node:fs');

exports.routes = () => ({ prices: () => 1, rates: () => 1 });
exports.app = ({ bug, ask, log, sleep }) => {
  const isAlways = Boolean(process.env.VARIANT);
  let isDue = isAlways || !fs.existsSync('/data/imported');
  const load = async () => {
    fs.writeFileSync('/data/imported', '');
    for (let page = 0; isAlways || page < 20; page += 1, await sleep(300))
      for (const what of ['prices', 'rates']) await ask('GET', `/${what}/${page}`);
  };
  return {
    use: () => {
      if (isDue) void (bug ? load() : load().catch(log));
      isDue = false;
    },
  };
};
