/** Constants that describe how docker-compose.yml runs the nodes: their service, and the ports on which they listen. */

/** The name of the compose service. "Lattice" is the project's name for a cluster of its nodes. */
export const LATTICE_SERVICE = 'node';
export const HTTP_PORT = 8000;
export const P2P_PORT = 9000;

/** The port numbers by role. The chaos lab's faults select ports by these role names. */
export const LATTICE_PORTS: Readonly<Record<string, number>> = { p2p: P2P_PORT, http: HTTP_PORT };

/**
 * The roles of the ports that may be idle, so that a fault on them may drop no packets. While the P2P transport works,
 * the nodes may send nothing to each other over HTTP for ten seconds.
 */
export const IDLE_PORT_ROLES: readonly string[] = ['http'];
