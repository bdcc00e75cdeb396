/**
 * Mistakes that concern more than one value: misspelt names, quotes or other settings that became part of a value, and
 * contradicting settings.
 */
import { closest, distance } from 'fastest-levenshtein';
import { memoryLimitBytes, stateBytesMaxOf, stateBytesThatFit } from './memory.ts';
import { normalized, joinedSetting } from './env-file.ts';
import { PROXY_VARIABLES } from './proxies.ts';
import { SECRETS } from './secrets.ts';
import { clip, SETTING_START, type Complain, type Env } from './values.ts';
import { KNOWN, TOOLING, Variables } from './variables.ts';

/** A known name within this Levenshtein distance is suggested. */
const TYPO_EDITS_MAX = 3;

/** Reports unknown `AETHEL_…` names, and known ones in another spelling. */
export function checkNames(given: Env, complain: Complain): void {
  for (const name of Object.keys(given)) {
    if (KNOWN.includes(name) || TOOLING.test(name)) continue;
    const meant = normalized(name);
    if (name.startsWith('AETHEL_')) {
      const near = closest(name, KNOWN);
      const hint = distance(name, near) > TYPO_EDITS_MAX ? '' : `; did you mean ${near}?`;
      complain(shownName(name), `is not a setting of the node${hint}`);
    } else if (KNOWN.includes(meant)) {
      complain(meant, `is written ${name}, which is not a setting`);
    }
  }
}

/** Hides everything after a secret's name, because a line without its `=` makes the secret part of the name. */
export function shownName(name: string): string {
  const secret = KNOWN.includes(name) ? undefined : SECRETS.find((start) => name.startsWith(start));
  return secret === undefined ? clip(name) : `${secret}…`;
}

/** Reports values that contain another setting, and cuts it off, because it may be a secret. */
export function withoutJoinedSettings(env: Env, complain: Complain): Env {
  const entries = Object.entries(env).map(([name, value]): [string, string | undefined] => {
    const isOurs = name.startsWith('AETHEL_') || PROXY_VARIABLES.some((proxy) => proxy === name);
    const other = isOurs ? SETTING_START.exec(value ?? '') : null;
    if (other === null) return [name, value];
    complain(shownName(name), joinedSetting(other[1] ?? ''));
    return [name, other.input.slice(0, other.index).trimEnd()];
  });
  return Object.fromEntries(entries);
}

/** `docker run --env-file` keeps quotes as part of the value. */
export function checkQuotes(given: Env, complain: Complain): void {
  for (const name of KNOWN) {
    if (!/^\s*(['"`]).*\1\s*$/s.test(given[name] ?? '')) continue;
    complain(name, 'has quotes as part of its value (docker run --env-file keeps them); leave them out');
  }
}

export function describeInjected(names: readonly string[]): string {
  const others = names.length === 1 ? 'is' : `and ${names.length - 1} more like it are`;
  return (
    `${others} set by the container engine for other services, and ignored; ` +
    'in Kubernetes, enableServiceLinks: false avoids this'
  );
}

/** Reported even when other settings are wrong, as long as these two are valid by themselves. */
export function checkHeartbeat(given: Env, complain: Complain): void {
  const { AETHEL_HEARTBEAT_INTERVAL_MS, AETHEL_SUSPICION_MS } = Variables.shape;
  const heartbeat = AETHEL_HEARTBEAT_INTERVAL_MS.safeParse(given['AETHEL_HEARTBEAT_INTERVAL_MS']);
  const suspicion = AETHEL_SUSPICION_MS.safeParse(given['AETHEL_SUSPICION_MS']);
  if (!heartbeat.success || !suspicion.success || heartbeat.data < suspicion.data / 2) return;
  complain(
    'AETHEL_HEARTBEAT_INTERVAL_MS',
    `must be below half of AETHEL_SUSPICION_MS (${heartbeat.data} against ${suspicion.data}), or one lost ` +
      'heartbeat makes a peer suspect',
  );
}

/** Reports settings that require a token for reads although no token is configured. */
export function checkTokenIsSet(given: Env, complain: Complain): void {
  for (const name of ['AETHEL_API_READS', 'AETHEL_API_METRICS']) {
    if (given[name]?.trim().toLowerCase() !== 'token') continue;
    complain(name, 'is token, which needs AETHEL_API_TOKEN, AETHEL_API_TOKEN_FILE or AETHEL_API_TOKENS_FILE');
  }
}

/** The image sets the directory, so naming the same one for slots is no contradiction. */
export function checkStateDirectories(given: Env, complain: Complain): void {
  const { AETHEL_STATE_DIR: dir, AETHEL_STATE_SLOTS: slots } = given;
  if (dir === undefined || slots === undefined || dir.trim() === slots.trim()) return;
  complain('AETHEL_STATE_SLOTS', 'is set, but AETHEL_STATE_DIR names another directory; choose one');
}

/** With such a limit, the system ends the node before any write gets 507. */
export function checkStateLimit(variables: ReturnType<typeof Variables.parse>, warn: Complain): void {
  const memoryBytes = memoryLimitBytes(variables.AETHEL_MEMORY_MAX);
  if ((variables.AETHEL_STATE_BYTES_MAX ?? 0) <= stateBytesThatFit(memoryBytes)) return;
  warn(
    'AETHEL_STATE_BYTES_MAX',
    `does not fit into the ${memoryBytes} bytes of memory that this node has, so it may run out of memory ` +
      `before it refuses writes. The default here is ${stateBytesMaxOf(memoryBytes)}`,
  );
}
