/**
 * Defines the value types that many steps use. A step is an object with which a test describes a fault, for example:
 *
 *   { isolate: 'leader', for: '5s' }
 */

/** A number of milliseconds, or a string with a unit, such as `250ms`, `1.5s` or `2m`. */
export type Duration = number | `${number}${'ms' | 's' | 'm'}`;

/**
 * Selects the nodes that a fault affects. It is the name of a service, the name of a node, a role, or a list of these.
 * The roles are `one`, `all`, `each`, `leader`, `follower`, `minority`, `majority`, `first`, `second`, `third` and
 * `others`. docs/reference/scenarios.md explains the roles.
 */
export type NodeSelector = string | readonly string[];
