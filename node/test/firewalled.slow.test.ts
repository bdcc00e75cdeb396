/**
 * A site that may only dial out, and only HTTPS through a forward proxy. Three network namespaces without routes:
 *
 *   branch: two nodes ── gate: tinyproxy ── centre: nginx, which ends TLS, and two nodes
 *
 * Needs root, nginx, tinyproxy and curl.
 */
import { execFileSync, spawn, type ChildProcess } from 'node:child_process';
import { once } from 'node:events';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { checkMembers } from '../cli/doctor.ts';
import { StatusResponse } from '../http/schemas.ts';
import { run } from '../../chaos/test/support/docker.ts';
import { newDirectory } from '../../chaos/test/support/directory.ts';
import { environment, NodeProcess, until } from '../../test/support/node-process.ts';
import { throwAwayCa } from '../../chaos/test/support/throw-away-ca.ts';
import { checkCommand, needs } from '../../chaos/test/support/requirements.ts';

const BRANCH = '10.214.1.2';
const CENTRE = '10.214.2.2';
const GATE = { fromBranch: '10.214.1.1', fromCentre: '10.214.2.1' };
const PORTS = [8001, 8002];
/** Where nginx listens for the node with this port. In real life that is a host name for each node. */
const frontOf = (port: number): string => `10.214.2.${port - 7990}`;
const BUDGET_MS = 90_000;
const NO_CONNECTION = /curl: \(7\)/;

/** The words that run a command in a namespace. */
type Site = readonly string[];

const SITE_TOOLS = checkCommand(
  'root, nginx and tinyproxy',
  'unshare --net true && which ip nginx tinyproxy curl openssl',
);

needs(SITE_TOOLS).describe('a site behind an HTTPS-only proxy', () => {
  const children: ChildProcess[] = [];
  const nodes: NodeProcess[] = [];

  afterEach(async () => {
    for (const node of nodes) await node.close();
    for (const child of children) child.kill('SIGKILL');
  });

  it('exchanges writes in both directions, and counts for the w= of both sites', async () => {
    const { branch, centre } = await openSites();
    const sites = [branch, centre];
    const everywhere = (claim: (status: StatusResponse) => boolean): Promise<true> =>
      until(
        async () => {
          const statuses = await Promise.all(
            sites.flatMap((site) => PORTS.map((port) => statusAt(site, port))),
          );
          const isOneRoot = new Set(statuses.map((status) => status.merkle_root)).size === 1;
          return isOneRoot && statuses.every(claim) ? true : null;
        },
        nodes,
        BUDGET_MS,
      );
    await everywhere(({ members }) => members?.counted === 4 && members.zones?.length === 2);
    await expect(curl(centre, `http://${BRANCH}:8001/health`)).rejects.toThrow(NO_CONNECTION);
    await expect(curl(branch, `http://${CENTRE}:8001/health`)).rejects.toThrow(NO_CONNECTION);

    await everywhere(({ members }) => members?.zones?.every(({ reachable }) => reachable === 2) === true);
    await put(branch, 'from-branch?w=zones:2&timeout_ms=30000');
    await put(centre, 'from-centre?w=all&timeout_ms=30000');

    await everywhere((status) => status.state_size === 2);
    await everywhere((status) => checkMembers(status).every(({ isFine }) => isFine));
  }, 300_000);

  async function openSites(): Promise<{ readonly branch: Site; readonly centre: Site }> {
    const branch = await newSite();
    const gate = await newSite();
    const centre = await newSite();
    for (const [site, name, near, far] of [
      [branch, 'branch', GATE.fromBranch, BRANCH],
      [centre, 'centre', GATE.fromCentre, CENTRE],
    ] as const) {
      ip(
        gate,
        `link add ${name} up type veth peer name eth0 netns ${site.at(-1)}`,
        `address add ${near}/24 dev ${name}`,
      );
      ip(site, 'link set lo up', 'link set eth0 up', `address add ${far}/24 dev eth0`);
    }
    ip(centre, ...PORTS.map((port) => `address add ${frontOf(port)}/24 dev eth0`));
    const ca = throwAwayCa(PORTS.map((port) => `IP:${frontOf(port)}`));
    const directory = newDirectory();
    const files = {
      'key.pem': ca.server.key,
      'cert.pem': ca.server.cert,
      nginx: NGINX,
      tinyproxy: TINYPROXY,
    };
    for (const [name, text] of Object.entries(files)) writeFileSync(join(directory, name), text);
    daemon(centre, 'nginx', '-p', directory, '-e', 'stderr', '-c', 'nginx');
    daemon(gate, 'tinyproxy', '-d', '-c', join(directory, 'tinyproxy'));
    startNodes(centre, { AETHEL_ZONE: 'centre' }, []);
    const proxied = {
      AETHEL_ZONE: 'branch',
      AETHEL_DIAL_OUT_ONLY: 'true',
      HTTPS_PROXY: `http://${GATE.fromBranch}:3128`,
      NODE_EXTRA_CA_CERTS: ca.file,
    };
    startNodes(
      branch,
      proxied,
      PORTS.map((port) => `https://${frontOf(port)}`),
    );
    return { branch, centre };
  }

  /** `cat` holds the namespace, and ends with this process. Its first output shows that the namespace exists. */
  async function newSite(): Promise<Site> {
    const holder = spawn('unshare', ['--net', 'cat']);
    children.push(holder);
    holder.stdin.write('\n');
    await once(holder.stdout, 'data');
    return ['nsenter', '--net', '--target', String(holder.pid)];
  }

  function daemon(site: Site, ...command: readonly string[]): void {
    children.push(spawn('setpriv', ['--pdeathsig', 'KILL', ...site, ...command], { stdio: 'ignore' }));
  }

  function startNodes(
    site: Site,
    settings: Readonly<Record<string, string>>,
    remote: readonly string[],
  ): void {
    for (const port of PORTS) {
      const node = new NodeProcess();
      nodes.push(node);
      const local = PORTS.filter((other) => other !== port).map((other) => `http://127.0.0.1:${other}`);
      const env = environment(port, {
        ...settings,
        AETHEL_HTTP_HOST: '0.0.0.0',
        AETHEL_P2P_ENABLED: 'true',
        AETHEL_P2P_LISTEN: `/ip4/0.0.0.0/tcp/${port + 1000}`,
        AETHEL_LATTICE_NODES: [...local, ...remote].join(),
      });
      node.start(env, [], site);
    }
  }
});

const TINYPROXY = `Port 3128\nListen ${GATE.fromBranch}\nConnectPort 443\nTimeout 30\n`;

/** As docs/how-to/run.md recommends: one server for each node, and nothing but the members' route. */
const NGINX = `daemon off; master_process off; pid nginx.pid; events {}
http {
  access_log off;
  ${['client_body', 'proxy', 'fastcgi', 'uwsgi', 'scgi'].map((kind) => `${kind}_temp_path ${kind};`).join(' ')}
  ssl_certificate cert.pem; ssl_certificate_key key.pem;
  client_max_body_size 4m; proxy_read_timeout 30s;
  ${PORTS.map(
    (port) => `server {
      listen ${frontOf(port)}:443 ssl;
      location = /api/lattice/sync { proxy_pass http://127.0.0.1:${port}; }
      location / { return 404; }
    }`,
  ).join(' ')}
}`;

function ip([command = '', ...words]: Site, ...lines: readonly string[]): void {
  execFileSync(command, [...words, 'ip', '-batch', '-'], { input: lines.join('\n') });
}

/** Rejects unless the answer is 2xx. */
function curl([command = '', ...words]: Site, ...args: readonly string[]): Promise<string> {
  return run(command, [...words, 'curl', '-sS', '--fail', '--noproxy', '*', ...args]);
}

async function statusAt(site: Site, port: number): Promise<StatusResponse> {
  return StatusResponse.parse(
    JSON.parse(await curl(site, `http://127.0.0.1:${port}/api/lattice/p2p/status`)),
  );
}

function put(site: Site, key: string): Promise<string> {
  return curl(site, '-X', 'PUT', '--json', '{"value":1}', `http://127.0.0.1:8001/api/lattice/state/${key}`);
}
