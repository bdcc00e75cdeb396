/**
 * Variables that a container engine sets because another service or container has a name that begins with "aethel":
 * Kubernetes for each service of the namespace, Docker for each link. They look like settings but are not.
 *
 *   AETHEL_NODE_SERVICE_HOST, AETHEL_SERVICE_PORT_HTTP, AETHEL_PORT=tcp://10.0.0.1:8000, AETHEL_PORT_8000_TCP_ADDR
 *   of a link also AETHEL_NODE_NAME=/consumer/aethel-node and AETHEL_NODE_ENV_PATH
 *
 * A service may even be called aethel-http. Then AETHEL_HTTP_PORT=tcp://… is not the node's port either.
 */
import type { Env } from './values.ts';

export interface FilteredEnv {
  readonly given: Env;
  /** names, in order */
  readonly injected: readonly string[];
}

/** Removes the variables that Kubernetes or Docker set for other services, and names them. */
export function withoutInjected(env: Env): FilteredEnv {
  const links = Object.keys(env).flatMap((name) =>
    isLinkName(name, env) ? [name.slice(0, -'NAME'.length)] : [],
  );
  const isInjected = (name: string): boolean =>
    name.startsWith('AETHEL_') &&
    (isOfService(name, env[name]) ||
      links.some((prefix) => name === `${prefix}NAME` || name.startsWith(`${prefix}ENV_`)));
  const injected = Object.keys(env).filter(isInjected).sort();
  if (injected.length === 0) return { given: env, injected };
  return {
    given: Object.fromEntries(Object.entries(env).filter(([name]) => !injected.includes(name))),
    injected,
  };
}

function isOfService(name: string, value = ''): boolean {
  return (
    /^AETHEL(_[A-Z0-9_]+)?_SERVICE_(HOST|PORT(_[A-Z0-9_]+)?)$/.test(name) ||
    /^AETHEL(_[A-Z0-9_]+)?_PORT_\d+_(TCP|UDP|SCTP)(_(PROTO|PORT|ADDR|START|END)(_(START|END))?)?$/.test(
      name,
    ) ||
    (/^AETHEL(_[A-Z0-9_]+)?_PORT(_\d+_(TCP|UDP|SCTP))?$/.test(name) && /^(tcp|udp|sctp):\/\//.test(value))
  );
}

/** Docker names the variable after the link's alias, which is also the end of the value. */
function isLinkName(name: string, env: Env): boolean {
  const [, alias] = /^\/[^/\s]+\/(aethel(?:[-_][\w-]+)?)$/i.exec(env[name] ?? '') ?? [];
  if (alias === undefined || name !== `${alias.toUpperCase().replaceAll('-', '_')}_NAME`) return false;
  // Such a value is also a valid cluster name, and dropping that could merge clusters. So require the link's port.
  return name !== 'AETHEL_CLUSTER_NAME' || env['AETHEL_CLUSTER_PORT'] !== undefined;
}
