import { once } from 'node:events';
import { mkdtempSync, rmSync, symlinkSync } from 'node:fs';
import net from 'node:net';
import os from 'node:os';
import path from 'node:path';
import { withDisks, withVolumes } from './disks.ts';
import { parse } from 'yaml';
import { parseText } from '../kernel/files.ts';
import { withCopiedMounts } from './mounts.ts';
import { copyOf, Project } from './project.ts';
import { draftsOf } from './scaffold.ts';
import { TargetFile } from './target.ts';

const TARGET = {
  name: 'shop',
  file: 't.yml',
  services: { web: { replicas: 2, ports: { http: 80 } } },
};
const LABELS = { 'aethel.lab': 'run' };

function projectOf(services: object, more: object = {}): Project {
  return Project.parse({ name: 'copy', services: { web: { image: 'web' }, ...services }, ...more });
}

describe('the copy of a project', () => {
  it('shares no name, port or image with the original', () => {
    const build = { tags: ['shop/web:latest'] };
    const web = {
      build,
      labels: { 'traefik.enable': 'true' },
      image: 'shop/web:prod',
      ports: [{ target: 80, published: '8080' }],
    };
    const db = {
      image: 'db',
      container_name: 'the-db',
      networks: { default: null },
      ports: [{ target: 1, published: '1' }],
    };
    const shared = { networks: { default: { name: 'live' } }, volumes: { data: { name: 'precious' } } };
    expect(copyOf(projectOf({ web, db, worker: { image: web.image } }, shared), TARGET, LABELS)).toEqual({
      name: 'copy',
      services: {
        web: {
          build: {},
          image: 'aethel-target/shop-web',
          labels: LABELS,
          deploy: { replicas: 2 },
          ports: [{ target: 80, host_ip: '127.0.0.1' }],
        },
        worker: { image: 'aethel-target/shop-web', labels: LABELS, deploy: { replicas: 1 }, ports: [] },
        db: {
          image: 'db',
          labels: LABELS,
          deploy: { replicas: 1 },
          ports: [],
          networks: { default: { aliases: ['the-db'] } },
        },
      },
      networks: { default: { name: 'copy_default', labels: LABELS } },
      volumes: { data: { name: 'copy_data', labels: LABELS } },
    });
  });

  it.each([
    ['uses a network outside the project: host', { db: { network_mode: 'host' } }, {}],
    ['uses a network outside the project: container:x', { db: { network_mode: 'container:x' } }, {}],
    ['web has no network of its own', { web: { network_mode: 'none' } }, {}],
    ['has power over this machine: privileged', { db: { privileged: true } }, {}],
    ['shares memory outside', { db: { ipc: 'host' } }, {}],
    [
      'can reach into this machine through',
      { db: { volumes: [{ type: 'bind', source: '/var/run', read_only: true }] } },
      {},
    ],
    ['sees processes outside', { db: { pid: 'host' } }, {}],
    [
      'can reach into this machine through',
      { db: { volumes: [{ type: 'bind', source: '/run/docker.sock', read_only: true }] } },
      {},
    ],
    ['uses the volumes of container:x', { db: { volumes_from: ['container:x'] } }, {}],
    ['the network n is external', {}, { networks: { n: { external: true } } }],
    ['the network n reaches beyond', {}, { networks: { n: { driver: 'macvlan' } } }],
    ['the volume v is external', {}, { volumes: { v: { external: true } } }],
    ['the volume v stores its data outside', {}, { volumes: { v: { driver_opts: { device: '/srv' } } } }],
  ])('is refused if it %s', (why, services, more) => {
    expect(() => copyOf(projectOf(services, more), TARGET, LABELS)).toThrow(why);
  });

  const copying = (db: object, more = {}) => {
    return () => copyOf(projectOf({ db }, more), TARGET, LABELS);
  };
  const bind = (source: string): object => ({ volumes: [{ type: 'bind', source, read_only: true }] });

  it.each([
    '/',
    '/run/podman/podman.sock',
    '/run/user/1000',
    '/var/run/containerd/',
    '/dev',
    '/proc',
    '/proc/version',
    '/sys/fs/cgroup',
    '/var/lib',
    '/var/lib/docker/volumes',
    '/srv/../run',
    '/home/me/.colima/engine.sock',
  ])('is refused if a mount, a secret, a config or a volume leads to %s', (source) => {
    const why = `can reach into this machine through ${source}`;
    expect(copying(bind(source))).toThrow(`db ${why}`);
    expect(copying({}, { secrets: { s: { file: source } } })).toThrow(`the secret s ${why}`);
    expect(copying({}, { configs: { c: { file: source } } })).toThrow(`the config c ${why}`);
    expect(copying({}, { volumes: { v: { driver_opts: { device: source } } } })).toThrow(`volume v ${why}`);
  });

  it('is refused if a mount with a harmless name is a socket, or a link to the devices', async () => {
    const directory = mkdtempSync(path.join(os.tmpdir(), 'aethel-project-'));
    const [socket, link] = [path.join(directory, 'socket'), path.join(directory, 'link')];
    const server = net.createServer().listen(socket);
    try {
      await once(server, 'listening');
      symlinkSync('/dev', link);
      for (const source of [socket, link]) expect(copying(bind(source))).toThrow(`through ${source}`);
    } finally {
      server.close();
      rmSync(directory, { recursive: true, force: true });
    }
  });

  it.each([
    ['cap_add ALL', { cap_add: ['ALL'] }],
    ['cap_add cap_sys_admin', { cap_add: ['CHOWN', 'cap_sys_admin'] }],
    ['device_cgroup_rules', { device_cgroup_rules: ['b *:* rwm'] }],
    ['security_opt apparmor:unconfined', { security_opt: ['apparmor:unconfined'] }],
    ['security_opt label=disable', { security_opt: ['label=disable'] }],
    ['cgroup host', { cgroup: 'host' }],
    ['uts host', { uts: 'host' }],
    ['userns_mode host', { userns_mode: 'host' }],
    ['cgroup_parent', { cgroup_parent: 'system.slice' }],
    ['gpus', { gpus: [{ count: -1 }] }],
    ['deploy.resources.reservations.devices', { deploy: { resources: { reservations: { devices: [{}] } } } }],
    ['build.privileged', { build: { privileged: true } }],
    ['post_start.privileged', { post_start: [{ command: ['x'] }, { command: ['y'], privileged: true }] }],
  ])('is refused with %s', (power, db) => {
    expect(copying(db)).toThrow(`db has power over this machine: ${power}`);
  });

  it('is refused if a network names its bridge', () => {
    const networks = { n: { driver_opts: { 'com.docker.network.bridge.name': 'br0' } } };
    expect(copying({}, { networks })).toThrow("the network n configures this machine's network");
  });

  it('may have what ordinary projects have', () => {
    const sources = ['/etc/localtime', '/dev/null', '/var/lib/shop', '/running', '/run/media/me/usb/shop'];
    const db = {
      privileged: false,
      cap_add: ['IPC_LOCK', 'CAP_NET_BIND_SERVICE'],
      security_opt: ['no-new-privileges:true'],
      cgroup: 'private',
      build: { network: 'host' },
      deploy: { resources: { reservations: { memory: '1' } } },
      volumes: sources.map((source) => ({ type: 'bind', source })),
    };
    const more = {
      secrets: { s: { file: '/srv/shop/password' }, t: { environment: 'TOKEN' } },
      networks: { n: { driver_opts: { 'com.docker.network.driver.mtu': '1400' } } },
      volumes: { v: { driver_opts: { type: 'tmpfs', device: 'tmpfs' } } },
    };
    expect(copying(db, more)).not.toThrow();
  });
});

describe('the host mounts of the copy', () => {
  const copier = { group: '0', copy: async () => '.' };
  const binding = (...mounts: object[]): Project =>
    projectOf({ web: { volumes: mounts.map((mount) => ({ type: 'bind', ...mount })) } });

  it('stay if nothing can change them', async () => {
    const project = binding({ source: os.tmpdir(), read_only: true }, { source: '/dev/null' });
    expect(await withCopiedMounts(project, copier)).toEqual(project);
  });

  it('share a volume only if one contains the other', async () => {
    const project = binding({ source: '/srv/db/$$a' }, { source: '/srv/db/' }, { source: '/srv/db2' });
    expect((await withCopiedMounts(project, copier)).services['web']).toEqual({
      group_add: ['0'],
      volumes: [
        { type: 'volume', source: 'copy-mount-0', volume: { nocopy: true, subpath: '$$a' } },
        { type: 'volume', source: 'copy-mount-0', volume: { nocopy: true } },
        { type: 'volume', source: 'copy-mount-1', volume: { nocopy: true } },
      ],
    });
  });
});

describe('the disk of a service', () => {
  const target = { services: { web: { ...TARGET.services.web, disk: '/data' } } };
  const mounted = (type: string): object => ({ web: { volumes: [{ type, source: 'v', target: '/data' }] } });

  it('gets a volume if it has none', () => {
    const { web } = withVolumes(projectOf({}), target).services;
    expect(web?.volumes).toEqual([{ type: 'volume', target: '/data' }]);
  });

  it.each([
    ['a plain volume', {}, 'from nothing', null],
    ["the lab's copy of a directory", { external: true }, 'from v', null],
    [
      'a volume in memory',
      { driver_opts: { type: 'tmpfs' } },
      'from nothing',
      expect.stringContaining('not a plain'),
    ],
  ])('replaces %s', async (_name, v, name, lack) => {
    const disks = { lack: null, create: async (from = 'nothing') => `from ${from}` };
    const { volumes } = await withDisks(projectOf(mounted('volume'), { volumes: { v } }), target, disks);
    expect([volumes['v'], disks.lack]).toEqual([{ name, external: true }, lack]);
  });
});

describe('the first target for a project', () => {
  async function drafted(services: object) {
    const exposed = async ({ image }: { image?: string | undefined }) => (image === 'postgres' ? [5432] : []);
    const texts = await draftsOf(Project.parse({ name: 'my_shop', services }), '../compose.yml', exposed);
    return {
      target: parseText(texts['target.yml'], TargetFile, 'target.yml'),
      steps: (parse(texts['first.yml']) as { steps: { kill?: string; isolate?: string }[] }).steps.map(
        (step) => step.kill ?? `|${step.isolate}`,
      ),
    };
  }

  it('asks the web server at the path of its health check, and leaves migrations alone', async () => {
    const { target, steps } = await drafted({
      db: { image: 'postgres' },
      migrate: { image: 'migrate' },
      web: {
        ports: [{ target: 3000 }],
        healthcheck: { test: ['CMD', 'curl', 'http://localhost:3000/up'] },
        depends_on: { migrate: { condition: 'service_completed_successfully' } },
      },
    });
    expect(target).toMatchObject({ name: 'my-shop', steady: { http: 'GET /up' } });
    expect(target.services).toEqual({
      db: { replicas: 1, ports: { postgres: 5432 } },
      web: { replicas: 1, ports: { client: 3000 } },
    });
    expect(steps).toEqual(['db', 'web', '|web']);
  });

  it('asks the queue where nothing speaks HTTP, and strikes one of the workers', async () => {
    const { target, steps } = await drafted({
      queue: { expose: ['6379'] },
      worker: { deploy: { replicas: 3 } },
    });
    expect(target.steady).toMatchObject({ tcp: 'PING\r\n' });
    expect(steps).toEqual(['queue', 'worker-1', '|queue']);
  });
});
