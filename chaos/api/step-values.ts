/** The values that many steps have in common. */

/** Milliseconds, or a text like `250ms`, `1.5s` or `2m`. */
export type Duration = number | `${number}${'ms' | 's' | 'm'}`;

/**
 * The name of a service or a node, a role, or a list of these. The roles are `one`, `all`, `each`, `leader`,
 * `follower`, `minority`, `majority`, `first`, `second`, `third` and `others`.
 */
export type NodeSelector = string | readonly string[];
