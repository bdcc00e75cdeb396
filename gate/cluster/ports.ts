/** The service of the nodes in docker-compose.yml, and where they listen. */
export const LATTICE_SERVICE = 'node';
export const HTTP_PORT = 8000;
export const P2P_PORT = 9000;
export const LATTICE_PORTS: Readonly<Record<string, number>> = { p2p: P2P_PORT, http: HTTP_PORT };
/** While P2P works, nodes may send nothing to each other over HTTP for ten seconds. */
export const IDLE_PORTS: readonly string[] = ['http'];
