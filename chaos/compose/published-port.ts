/**
 * Opens a port that the compose file publishes, so that the `command` of a target, such as `npm test`, reaches the
 * lab's copy of the project at its usual address.
 */
import { once } from 'node:events';
import net from 'node:net';
import type { TcpProxy } from '../backends/proxy/proxy.ts';
import { BadFileError } from '../core/util/files.ts';

/**
 * Makes the proxy listen on the port. If the system reserves the port, as Linux does below 1024 for root, the proxy
 * listens on a free port instead.
 *
 * @returns What the user must know about the other port, or null if the proxy has the published port.
 * @throws BadFileError if another program has the port, because the command would then test that program.
 */
export async function listenOnPublishedPort(proxy: TcpProxy, port: number): Promise<string | null> {
  try {
    await proxy.listen(port);
    return null;
  } catch (cause) {
    // The system reports a missing permission even if the port is also in use.
    const isReserved = (cause as NodeJS.ErrnoException).code === 'EACCES';
    if (!isReserved || (await isListening(port))) {
      throw new BadFileError(
        `the workload command needs the port ${port}, which is already in use on this machine. If ` +
          'your project is running, stop it first with `docker compose down`',
        { cause },
      );
    }
  }

  await proxy.listen();
  return (
    `the command cannot use the port ${port}, which this user may not open. The lab has taken a free port, so ` +
    'let the command read the address from LAB_URL, or the port from LAB_PORT_<SERVICE>'
  );
}

async function isListening(port: number): Promise<boolean> {
  const socket = net.connect(port, '127.0.0.1');
  try {
    await once(socket, 'connect');
    return true;
  } catch {
    return false;
  } finally {
    socket.destroy();
  }
}
