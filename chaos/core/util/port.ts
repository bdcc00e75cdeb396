/** As in a compose file: a bare number is a TCP port. */
export type Port = number | `${number}/udp`;

export function isTcp(port: Port): port is number {
  return typeof port === 'number';
}

export function numberOf(port: Port): number {
  return isTcp(port) ? port : Number(port.replace('/udp', ''));
}
