/**
 * Resolves the links of the workspaces under Wine. On Windows, npm creates junctions, and Node follows them to the
 * workspace. Wine shows the links that Linux has created as plain folders, and Node then refuses to run their
 * TypeScript, because it seems to lie in node_modules.
 */
const { registerHooks } = require('node:module');

registerHooks({
  resolve(specifier, context, resolveNext) {
    const resolved = resolveNext(specifier, context);
    return { ...resolved, url: resolved.url.replace(/\/node_modules\/aethel-(\w+)\//, '/$1/') };
  },
});
