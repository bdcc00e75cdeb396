// https://github.com/Schibsted-Tech-Polska/nodesi/pull/55: a failed fetch stays in the cache, so that page fails for
// ever.
exports.routes = () => ({ pages: (page) => `page ${page}` });
exports.app = ({ bug, ask }) => {
  const cache = new Map();
  return {
    use: () => {
      const page = Math.floor(Math.random() * 1000);
      if (!cache.has(page)) {
        cache.set(page, ask('GET', `/pages/${page}`));
        cache.get(page).then(
          () => setTimeout(() => cache.delete(page), 5000),
          () => bug || cache.delete(page),
        );
      }
      return cache.get(page);
    },
  };
};
