/**
 * Finds options that were meant for an npm script, but that npm has taken as its own settings. That happens if the `--`
 * before them is missing, and PowerShell can drop it: https://github.com/npm/cli/issues/4903. The script would then run
 * without them, for example the quick gate in place of the full one. launch.mjs imports this file on any Node.
 */

/**
 * The options of our scripts, except those that npm or node-gyp have too, such as `--json`. Other settings may come
 * from the user's own configuration, and must not stop a script. A test compares this list with the documents.
 */
const SCRIPT_OPTIONS = `
  accounts after against allow-host allow-skip archive at batch beat checkpoint-every cluster command config dir draft
  duration env-a env-b env-file fail-fast failures faults from full full-mesh-max gate host ids lattice-token-file
  library module most nodes number once out pairs plot port print profile quick receipts records repeats results
  resume rounds runs saturated-seconds schedule seconds seed seeds shard site sites start start-limit static
  strict-timing suspicion-ms sweep target terminal transfers trust var wave whole-gate wire workload writes zones
`
  .trim()
  .split(/\s+/);

/** Returns options such as `--full`, from the variables in which npm passes its settings to a script. */
export function findSwallowedOptions(env) {
  const swallowed = SCRIPT_OPTIONS.filter((name) => {
    const value = env[`npm_config_${name.replace(/-/g, '_')}`];
    // People who compile addons set `target` to a version of Node.
    const isNodeVersion = name === 'target' && /^v?\d+\.\d+/.test(value);
    return value !== undefined && !isNodeVersion;
  });
  return swallowed.map((name) => `--${name}`);
}
