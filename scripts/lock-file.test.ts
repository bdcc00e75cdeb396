import lockFile from '../package-lock.json' with { type: 'json' };

// Other tests link only the root's node_modules, and would silently run with a different version (ADR 1).
it('installs no package inside a workspace', () => {
  const locations = Object.keys(lockFile.packages);
  expect(locations.filter((location) => /^\w+\/node_modules\//.test(location))).toEqual([]);
});
