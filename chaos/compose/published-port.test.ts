import { execFileSync } from 'node:child_process';
import { checkCommand, needs } from '../test/support/requirements.ts';

/** Runs a command in a network of its own. */
const IN_NAMESPACE = 'unshare --net --map-root-user';
const WITHOUT_RESERVED_PORTS = 'setpriv --bounding-set -net_bind_service';

const OPEN_PORT_80 = `
  import { TcpProxy } from '${new URL('../backends/proxy/proxy.ts', import.meta.url).href}';
  import { listenOnPublishedPort } from '${new URL('./published-port.ts', import.meta.url).href}';
  const proxy = new TcpProxy(() => ({ port: 1 }));
  const message = await listenOnPublishedPort(proxy, 80).catch((error) => error.message);
  console.log(JSON.stringify({ port: proxy.port, message }));
  process.exit();`;
/** Holds port 80 while its arguments run as a command. */
const HOLD_PORT_80 = `
  require('net').createServer().listen(80, () => {
    require('child_process').execFileSync(process.argv[1], process.argv.slice(2), { stdio: 'inherit' });
    process.exit();
  });`;

function openPort80(wrapper: string): unknown {
  const script = `ip link set lo up && ${wrapper} "$NODE" --input-type=module -e "$OPEN_PORT_80"`;
  const env = { ...process.env, NODE: process.execPath, OPEN_PORT_80, HOLD_PORT_80 };
  return JSON.parse(
    execFileSync('sh', ['-c', `${IN_NAMESPACE} sh -c '${script}'`], { env, encoding: 'utf8' }),
  );
}

const NAMESPACES = checkCommand(
  'network namespaces',
  `${IN_NAMESPACE} ${WITHOUT_RESERVED_PORTS} ip link set lo up`,
);

needs(NAMESPACES).describe('a published port 80', () => {
  it('is opened by a user who may', () => {
    expect(openPort80('')).toEqual({ port: 80, message: null });
  });

  it('is replaced with a free port for an ordinary user, who is told about LAB_URL', () => {
    const result = openPort80(WITHOUT_RESERVED_PORTS) as { readonly port: number; readonly message: string };
    expect(result.port).toBeGreaterThan(1023);
    expect(result.message).toMatch(/cannot use the port 80.*LAB_URL/);
  });

  it.each(['', WITHOUT_RESERVED_PORTS])('is refused while another program has it (%s)', (wrapper) => {
    expect(openPort80(`"$NODE" -e "$HOLD_PORT_80" ${wrapper}`)).toEqual({
      port: 0,
      message: expect.stringContaining('already in use'),
    });
  });
});
