/**
 * Filters out the variables that a container engine injects when another service or container has a name that starts
 * with "aethel". They look like settings of the node, so config.ts would otherwise reject them as unknown or invalid.
 *
 * Kubernetes sets variables like these for each service in the namespace, and Docker sets them for each linked
 * container:
 *
 *   AETHEL_NODE_SERVICE_HOST, AETHEL_SERVICE_PORT_HTTP, AETHEL_PORT=tcp://10.0.0.1:8000, AETHEL_PORT_8000_TCP_ADDR
 *
 * For a linked container, Docker also sets its name and copies its environment:
 *
 *   AETHEL_NODE_NAME=/consumer/aethel-node, AETHEL_NODE_ENV_PATH
 *
 * An injected variable may even have the name of a real setting. A service called aethel-http causes
 * AETHEL_HTTP_PORT=tcp://…, which is not the node's port.
 */
import type { Env } from '../system/env.ts';

export interface FilteredEnv {
  /** The environment without the injected variables. */
  readonly env: Env;
  /** The sorted names of the variables that were removed. */
  readonly injectedNames: readonly string[];
}

/** Matches names such as AETHEL_NODE_SERVICE_HOST and AETHEL_SERVICE_PORT_HTTP. */
const SERVICE_NAME_PATTERN = /^AETHEL(_[A-Z0-9_]+)?_SERVICE_(HOST|PORT(_[A-Z0-9_]+)?)$/;
/** Matches names such as AETHEL_PORT_8000_TCP and AETHEL_PORT_8000_TCP_ADDR. */
const NUMBERED_PORT_NAME_PATTERN =
  /^AETHEL(_[A-Z0-9_]+)?_PORT_\d+_(TCP|UDP|SCTP)(_(PROTO|PORT|ADDR|START|END)(_(START|END))?)?$/;
/** Matches names such as AETHEL_HTTP_PORT, which may be real settings. Only the value shows that one was injected. */
const PORT_NAME_PATTERN = /^AETHEL(_[A-Z0-9_]+)?_PORT(_\d+_(TCP|UDP|SCTP))?$/;
const PORT_URL_PATTERN = /^(tcp|udp|sctp):\/\//;
/** Matches a value such as /consumer/aethel-node, and captures the alias of the linked container at its end. */
const LINK_VALUE_PATTERN = /^\/[^/\s]+\/(aethel(?:[-_][\w-]+)?)$/i;

/** Removes the variables that Kubernetes or Docker has set for other services. */
export function removeInjectedVariables(env: Env): FilteredEnv {
  // Each Docker link has a prefix. For example, the variable AETHEL_NODE_NAME reveals the prefix AETHEL_NODE_.
  const linkNameVariables = Object.keys(env).filter((name) => isLinkNameVariable(name, env));
  const linkPrefixes = linkNameVariables.map((name) => name.slice(0, -'NAME'.length));

  const isLinkVariable = (name: string): boolean =>
    linkPrefixes.some((prefix) => name === `${prefix}NAME` || name.startsWith(`${prefix}ENV_`));
  const isInjected = (name: string): boolean =>
    name.startsWith('AETHEL_') && (isServiceAddressVariable(name, env[name]) || isLinkVariable(name));

  const injectedNames = Object.keys(env).filter(isInjected).sort();
  if (injectedNames.length === 0) return { env, injectedNames };

  const remainingEntries = Object.entries(env).filter(([name]) => !injectedNames.includes(name));
  return { env: Object.fromEntries(remainingEntries), injectedNames };
}

/** Returns whether a variable holds the host or a port of another service. */
function isServiceAddressVariable(name: string, value = ''): boolean {
  if (SERVICE_NAME_PATTERN.test(name) || NUMBERED_PORT_NAME_PATTERN.test(name)) return true;
  return PORT_NAME_PATTERN.test(name) && PORT_URL_PATTERN.test(value);
}

/** Returns whether this is the variable `<ALIAS>_NAME` of a Docker link, whose value ends in the same alias. */
function isLinkNameVariable(name: string, env: Env): boolean {
  const alias = LINK_VALUE_PATTERN.exec(env[name] ?? '')?.[1];
  if (alias === undefined) return false;

  const expectedName = `${alias.toUpperCase().replaceAll('-', '_')}_NAME`;
  if (name !== expectedName) return false;

  // AETHEL_CLUSTER_NAME is also a real setting, and dropping it by mistake could merge two clusters. So it counts as
  // part of a link only if the link's port variable is present too.
  if (name === 'AETHEL_CLUSTER_NAME') return env['AETHEL_CLUSTER_PORT'] !== undefined;
  return true;
}
