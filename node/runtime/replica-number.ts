/**
 * Finds the number of this container among the replicas of its Docker Compose service. app/node-state.ts uses the
 * number to choose the replica's state directory on a shared volume.
 *
 * Compose gives containers names such as `<project>-<service>-3`, and removes the highest numbers when it scales down.
 * Compose does not pass the number to the container. However, a reverse DNS lookup of the container's own address
 * returns the container's name from Docker's resolver.
 */
import { isIPv4 } from 'node:net';

export interface ReplicaNumberDependencies {
  /** Looks up the names of an IPv4 address by reverse DNS. The lookup may hang or fail. */
  readonly lookUpHostNames: (address: string) => Promise<readonly string[]>;
  /** The IP addresses of this machine. */
  readonly addresses: readonly string[];
}

/** Docker's resolver responds within 1–2 ms. A longer wait is useless, because other resolvers do not know the name. */
const LOOKUP_TIMEOUT_MS = 300;

/** Matches a container name, and captures the part before the replica number and the number. */
const CONTAINER_NAME_PATTERN = /^(.*)[-_]([1-9]\d{0,3})$/;

/** Resolves with this container's replica number, which starts at 1, or with null if the number cannot be found. */
export async function findReplicaNumber(
  { lookUpHostNames, addresses }: ReplicaNumberDependencies,
  service: string,
): Promise<number | null> {
  let timer: NodeJS.Timeout | undefined;
  const timeout = new Promise<null>((resolve) => {
    timer = setTimeout(() => resolve(null), LOOKUP_TIMEOUT_MS);
  });

  const nonLoopbackAddresses = addresses.filter((address) => isIPv4(address) && !address.startsWith('127.'));
  const lookups = nonLoopbackAddresses.map(async (address) => {
    const hostNames = await lookUpHostNames(address).catch(() => []);
    return findFirstNumber(hostNames.map((hostName) => parseReplicaNumber(hostName, service)));
  });
  const lookupResult = Promise.all(lookups).then(findFirstNumber);

  try {
    return await Promise.race([lookupResult, timeout]);
  } finally {
    clearTimeout(timer);
  }
}

function findFirstNumber(candidates: readonly (number | null)[]): number | null {
  return candidates.find((candidate) => candidate !== null) ?? null;
}

/**
 * Returns the replica number in a host name, or null if the name is not that of a replica of the service. For the
 * service `node`, both `aethel-node-3.aethel_lattice` and `aethel_node_3` give 3.
 */
function parseReplicaNumber(hostName: string, service: string): number | null {
  const containerName = hostName.split('.')[0] ?? '';
  const match = CONTAINER_NAME_PATTERN.exec(containerName);
  if (match === null) return null;

  const [, projectAndService = '', digits] = match;
  const isReplicaOfService =
    projectAndService.endsWith(`-${service}`) || projectAndService.endsWith(`_${service}`);
  return isReplicaOfService ? Number(digits) : null;
}
