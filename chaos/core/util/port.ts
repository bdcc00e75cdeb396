/** Represents network ports in the notation of Docker Compose, which the lab's target files also use. */

/** A plain number such as `80` is a TCP port. A string such as `53/udp` is a UDP port. */
export type Port = number | `${number}/udp`;

export function isTcp(port: Port): port is number {
  return typeof port === 'number';
}

export function getPortNumber(port: Port): number {
  return isTcp(port) ? port : Number(port.replace('/udp', ''));
}
