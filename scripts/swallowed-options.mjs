/**
 * Finds options that were meant for an npm script, but that npm has consumed ("swallowed") as its own settings. That
 * happens if the `--` before the options is missing, and PowerShell can drop it:
 * https://github.com/npm/cli/issues/4903. The script would then silently run without the options, and might, for
 * example, run the quick tests instead of the full tests.
 *
 * launch.mjs imports this file, so the code must also work on old versions of Node.js.
 */

/**
 * The names of our scripts' options, except the options that npm or node-gyp also have, such as `--json`. Only these
 * names are checked, because other npm settings may come from the user's own configuration, and must not stop a script.
 * A test compares this list with the options that the documents mention.
 */
const SCRIPT_OPTIONS = `
  accept-unreached accounts after against allow-host allow-partial allow-skip archive archives assertion at baseline
  batch beat changed checkpoint-every cluster command config dir draft duration env-a env-b env-file expected-error
  fail-fast failures faults from full full-mesh-max gate host ids include-private jobs junit lattice-token-file library
  link memory module most nodes number once other-sites out pairs plot port print profile quick receipts records repeats
  results resume round-trip rounds runs saturated-seconds schedule seconds seed seeds service shard site site-dir sites
  start start-limit static strict-timing suspicion-ms sweep target terminal transfers trust turn-ms turns var
  warm-up wave whole-gate wire workload writes zones
`
  .trim()
  .split(/\s+/);

/**
 * Returns the swallowed options, such as `--full`. They are visible because npm passes its settings to a script in
 * environment variables such as `npm_config_full`.
 */
export function findSwallowedOptions(env) {
  const swallowedNames = SCRIPT_OPTIONS.filter((name) => {
    const value = env[`npm_config_${name.replace(/-/g, '_')}`];
    // People who compile native addons set npm's `target` to a version of Node.js. That is not our option `--target`.
    const isNodeVersion = name === 'target' && /^v?\d+\.\d+/.test(value);
    return value !== undefined && !isNodeVersion;
  });

  return swallowedNames.map((name) => `--${name}`);
}
