/** Where nodes in containers listen and how they find each other, as docker-compose.yml has it. */
export const HTTP_PORT = 8000;
export const P2P_PORT = 9000;
/** All nodes are found by this name; each of them looks it up. */
export const DISCOVERY_NAME = 'node';
