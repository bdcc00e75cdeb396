import { once } from 'node:events';
import { mkdtempSync, realpathSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import net from 'node:net';
import os from 'node:os';
import path from 'node:path';
import { newDirectory } from '../test/support/directory.ts';
import { moveVolumesToDisks, addDataVolumes } from './disks.ts';
import { replaceHostMountsWithCopies } from './mounts.ts';
import { createProjectCopy, Project } from './project.ts';
import { requireIsolatableProject } from './refusals.ts';
import { needs, POSIX_PATHS, SYMBOLIC_LINKS, UNIX_SOCKETS } from '../test/support/requirements.ts';

const TARGET = {
  name: 'shop',
  file: 't.yml',
  compose: ['compose.yml'],
  services: { web: { replicas: 2, ports: { http: 80 } } },
};
const LABELS = { 'aethel.lab': 'run' };
const ADDED = { labels: LABELS, logging: expect.objectContaining({ driver: 'json-file' }) };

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
      label_file: ['/srv/traefik.labels'],
      logging: { driver: 'fluentd' },
      networks: { default: null },
      ports: [{ target: 1, published: '1' }],
    };
    const shared = { networks: { default: { name: 'live' } }, volumes: { data: { name: 'precious' } } };
    expect(
      createProjectCopy(projectOf({ web, db, worker: { image: web.image } }, shared), TARGET, LABELS),
    ).toEqual({
      name: 'copy',
      services: {
        web: {
          build: {},
          image: 'aethel-target/shop-web',
          ...ADDED,
          deploy: { replicas: 2 },
          ports: [{ target: 80, host_ip: '127.0.0.1' }],
        },
        worker: { image: 'aethel-target/shop-web', ...ADDED, deploy: { replicas: 1 }, ports: [] },
        db: {
          image: 'db',
          ...ADDED,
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
    ['web has no network, so its ports cannot be reached', { web: { network_mode: 'none' } }, {}],
    ['has privileged access to this machine: privileged', { db: { privileged: true } }, {}],
    [
      'web is a one-off job',
      { db: { depends_on: { web: { condition: 'service_completed_successfully' } } } },
      {},
    ],
    ['web has a fixed address', { web: { networks: { n: { ipv4_address: '10.1.0.2' } } } }, {}],
    ['shares memory outside', { db: { ipc: 'host' } }, {}],
    [
      'container engine files through',
      { db: { volumes: [{ type: 'bind', source: '/var/run', read_only: true }] } },
      {},
    ],
    ['can access processes outside', { db: { pid: 'host' } }, {}],
    [
      'container engine files through',
      { db: { volumes: [{ type: 'bind', source: '/run/docker.sock', read_only: true }] } },
      {},
    ],
    ['db uses `models`', { db: { models: { llm: null } } }, {}],
    [
      'the job backup has a `schedule`',
      {},
      { jobs: { backup: { triggers: { schedule: [{ cron: '@daily' }] } } } },
    ],
    ['uses the volumes of container:x', { db: { volumes_from: ['container:x'] } }, {}],
    ['the network n is external', {}, { networks: { n: { external: true } } }],
    [
      'the network n uses the driver macvlan, which can reach beyond',
      {},
      { networks: { n: { driver: 'macvlan' } } },
    ],
    ['the volume v is external', {}, { volumes: { v: { external: true } } }],
    ['the volume v stores its data outside', {}, { volumes: { v: { driver_opts: { device: '/srv' } } } }],
  ])('is refused if it %s', async (why, services, more) => {
    await expect(requireIsolatableProject(projectOf(services, more), TARGET)).rejects.toThrow(why);
  });

  const copying = (db: object, more = {}) => requireIsolatableProject(projectOf({ db }, more), TARGET);
  const bind = (source: string): object => ({ volumes: [{ type: 'bind', source, read_only: true }] });

  needs(POSIX_PATHS).it.each([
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
  ])('is refused if a mount, a secret, a config or a volume leads to %s', async (source) => {
    const why = `can access this machine's sockets, devices, kernel or container engine files through ${source}`;
    await expect(copying(bind(source))).rejects.toThrow(`db ${why}`);
    await expect(copying({}, { secrets: { s: { file: source } } })).rejects.toThrow(`the secret s ${why}`);
    await expect(copying({}, { configs: { c: { file: source } } })).rejects.toThrow(`the config c ${why}`);
    await expect(copying({}, { volumes: { v: { driver_opts: { device: source } } } })).rejects.toThrow(
      `volume v ${why}`,
    );
  });

  needs(UNIX_SOCKETS, SYMBOLIC_LINKS).it(
    'is refused if a mount with a harmless name is a socket, or a link to the devices',
    async () => {
      const directory = mkdtempSync(path.join(os.tmpdir(), 'aethel-project-'));
      const socket = path.join(directory, 'socket');
      const link = path.join(directory, 'link');
      const server = net.createServer().listen(socket);
      try {
        await once(server, 'listening');
        symlinkSync('/dev', link);
        for (const source of [socket, link])
          await expect(copying(bind(source))).rejects.toThrow(`through ${source}`);
      } finally {
        server.close();
        rmSync(directory, { recursive: true, force: true });
      }
    },
  );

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
  ])('is refused with %s', async (power, db) => {
    await expect(copying(db)).rejects.toThrow(`db has privileged access to this machine: ${power}`);
  });

  it('is refused if a network names its bridge', async () => {
    const networks = { n: { driver_opts: { 'com.docker.network.bridge.name': 'br0' } } };
    await expect(copying({}, { networks })).rejects.toThrow(
      "the network n has an option that changes this machine's network",
    );
  });

  needs(POSIX_PATHS).it('may have what ordinary projects have', async () => {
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
    await expect(copying(db, more)).resolves.toBeUndefined();
  });

  it.each([
    ['10.1.2.0/24', '10.1.0.0/16', true],
    ['10.1.0.0/16', '10.1.2.0/24', true],
    ['fd00:1::/64', 'fd00:1::/48', true],
    ['10.1.2.0/24', '10.1.3.0/24', false],
    ['10.1.2.0/24', 'fd00:1::/48', false],
  ])('with the subnet %s, beside a network with %s, is refused: %s', async (subnet, Subnet, isRefused) => {
    const project = projectOf({}, { networks: { n: { ipam: { config: [{ subnet }] } } } });
    const taken = async () => [{ Name: 'live', IPAM: { Config: [{ Subnet }] } }];
    const said = await requireIsolatableProject(project, TARGET, taken).then(() => '', String);
    expect(said.includes('overlaps that of the Docker network live')).toBe(isRefused);
  });

  it('is refused at the line of the setting, also in an anchor, a list or a later file', async () => {
    const [first, second] = ['compose.yml', 'more.yml'].map((name) => path.join(newDirectory(), name)) as [
      string,
      string,
    ];
    writeFileSync(first, 'x-all: &all\n  init: true\n  privileged: true\nservices:\n  db:\n    <<: *all\n');
    writeFileSync(second, 'services:\n  db:\n    volumes:\n      - data:/data\n      - /dev:/host\n');
    const db = { privileged: true, volumes: [{ type: 'bind', source: '/dev', target: '/host' }] };
    const said = await requireIsolatableProject(projectOf({ db }), {
      ...TARGET,
      compose: [first, second],
    }).then(() => '', String);
    expect(said).toMatch(
      /compose.yml:3: db has privileged access.*privileged: !reset.*\n.*more.yml:5: db can access/,
    );
  });
});

describe('the dependencies and images of the copy', () => {
  const services = {
    web: {
      image: 'shop/web',
      build: { additional_contexts: { base: 'service:cart' } },
      pull_policy: 'always',
    },
    cart: { image: 'shop/cart', build: {}, pull_policy: 'build' },
    tool: { build: {} },
    worker: {
      image: 'shop/web:latest',
      pull_policy: 'always',
      volumes: [{ type: 'image', source: 'shop/cart', target: '/cart' }],
    },
  };
  const copyServices = (build?: readonly string[]): Project['services'] =>
    createProjectCopy(projectOf(services), { ...TARGET, build }, LABELS).services;

  it('include no optional dependency on a service of an inactive profile', () => {
    const dependencies = { web: { required: false }, debugger: { required: false } };
    const copy = createProjectCopy(projectOf({ db: { depends_on: dependencies } }), TARGET, LABELS);
    expect(copy.services['db']?.depends_on).toEqual({ web: { required: false } });
  });

  it("are the lab's own builds wherever the project uses them, and are never pulled", () => {
    const copy = copyServices();
    expect(copy).toMatchObject({
      web: { image: 'aethel-target/shop-web', build: services.web.build },
      worker: { image: 'aethel-target/shop-web', volumes: [{ source: 'aethel-target/shop-cart' }] },
    });
    expect(JSON.stringify(copy)).not.toContain('pull_policy');
  });

  it('are the named images for the services that `build` leaves out', () => {
    const copy = copyServices(['web']);
    expect(copy['cart']).toEqual({ image: 'shop/cart', ...ADDED, deploy: { replicas: 1 }, ports: [] });
    expect(copy).toMatchObject({
      web: {
        image: 'aethel-target/shop-web',
        build: { additional_contexts: { base: 'docker-image://shop/cart' } },
      },
      tool: { image: 'aethel-target/shop-tool', build: {} },
      worker: { volumes: [{ source: 'shop/cart' }] },
    });
  });

  it('are refused if `build` names a service without a build', async () => {
    await expect(
      requireIsolatableProject(projectOf(services), { ...TARGET, build: ['crat'] }),
    ).rejects.toThrow('no service crat with a `build`');
  });
});

// Since version 5.6, Compose prints each hook with the settings that it inherits, and allows it any others.
describe('a pre_start hook', () => {
  const withHooks = (...hooks: object[]): Project =>
    projectOf({ web: { image: 'shop/web', build: {}, pre_start: hooks } });

  it.each([
    ['has privileged access to this machine: privileged', { privileged: true }],
    ['has privileged access to this machine: cap_add SYS_ADMIN', { cap_add: ['SYS_ADMIN'] }],
    ['has privileged access to this machine: use_api_socket', { use_api_socket: true }],
    ['uses a network outside the project: host', { network_mode: 'host' }],
    ['can access processes outside', { pid: 'host' }],
    ['uses the volumes of container:x', { volumes_from: ['container:x'] }],
    ['uses `models`', { models: { llm: null } }],
    ["can access this machine's sockets", { volumes: [{ type: 'bind', source: '/run/docker.sock' }] }],
  ])('is refused if it %s', async (reason, hook) => {
    const message = await requireIsolatableProject(withHooks({}, hook), TARGET).then(() => '', String);
    expect(message).toContain(`a pre_start hook of web ${reason}`);
    expect(message).toContain('`pre_start: !reset null`');
  });

  it("runs the copy's build, without the user's labels and logging", () => {
    const inherited = {
      pull_policy: 'always',
      labels: { 'traefik.enable': 'true' },
      logging: { driver: 'gelf' },
    };
    const project = withHooks({ ...inherited, image: 'shop/web' }, inherited, {
      ...inherited,
      image: 'flyway',
    });

    expect(createProjectCopy(project, TARGET, LABELS).services['web']?.pre_start).toEqual([
      { image: 'aethel-target/shop-web' },
      { image: 'aethel-target/shop-web' },
      { image: 'flyway', pull_policy: 'always' },
    ]);
  });

  needs(POSIX_PATHS).it('writes to a copy of its own mounts, which the service then sees', async () => {
    const source = newDirectory();
    const web = {
      volumes: [{ type: 'bind', source, target: '/site', read_only: true }],
      pre_start: [
        { volumes: [{ type: 'bind', source: `${source}/assets`, target: '/out' }] },
        { volumes: [{ type: 'volume', source: 'bound', target: '/data' }], secrets: [{ source: 'key' }] },
      ],
    };
    const project = projectOf(
      { web },
      {
        volumes: { bound: { driver_opts: { o: 'bind', device: '/srv/data' } } },
        secrets: { key: { file: '/srv/key' } },
      },
    );
    const copier = {
      writeGroupId: '0',
      copy: async () => '.',
      isHiddenFromEngine: async (file: string) => file === '/srv/key',
    };

    const copy = await replaceHostMountsWithCopies(project, copier);

    expect(copy.services['web']).toMatchObject({
      volumes: [{ type: 'volume', source: 'copy-mount-0', read_only: true }],
      pre_start: [
        {
          group_add: ['0'],
          volumes: [{ type: 'volume', source: 'copy-mount-0', volume: { subpath: 'assets' } }],
        },
        {
          secrets: [],
          volumes: [{ source: 'copy-mount-1' }, { source: 'copy-mount-2', target: '/run/secrets/key' }],
        },
      ],
    });
  });
});

describe('the host mounts of the copy', () => {
  const copier = { writeGroupId: '0', copy: async () => '.', isHiddenFromEngine: async () => false };
  const binding = (...mounts: object[]): Project =>
    projectOf({ web: { volumes: mounts.map((mount) => ({ type: 'bind', ...mount })) } });

  needs(POSIX_PATHS).it('stay if nothing can change them', async () => {
    const project = binding({ source: os.tmpdir(), read_only: true }, { source: '/dev/null' });
    expect(await replaceHostMountsWithCopies(project, copier)).toEqual(project);
  });

  needs(POSIX_PATHS).it(
    'are copied if the engine cannot see them, and so are secrets and configs',
    async () => {
      const copied: string[] = [];
      const remoteCopier = {
        writeGroupId: null,
        isHiddenFromEngine: async (source: string) => !source.endsWith('shared'),
        copy: async (source: string) => {
          copied.push(source);
          return 'file';
        },
      };
      const program = realpathSync(process.execPath);
      const web = {
        volumes: [{ type: 'bind', source: program, target: '/program', read_only: true }],
        secrets: [{ source: 'key' }, { source: 'shared' }],
        configs: [{ source: 'site', target: '/etc/site.conf' }],
      };
      const files = {
        secrets: { key: { file: '/srv/key' }, shared: { file: '/srv/shared' } },
        configs: { site: { file: '/srv/site' } },
      };

      const { services } = await replaceHostMountsWithCopies(projectOf({ web }, files), remoteCopier);

      expect(copied).toEqual([program, '/srv/key', '/srv/site']);
      expect(services['web']).toMatchObject({
        secrets: [{ source: 'shared' }],
        configs: [],
        volumes: ['/program', '/run/secrets/key', '/etc/site.conf'].map((target) => ({
          type: 'volume',
          target,
          read_only: true,
        })),
      });
    },
  );

  it.each(['Z', 'z'])('are copied if the option %s would change their SELinux label', async (selinux) => {
    const project = binding({ source: os.tmpdir(), read_only: true, bind: { selinux } });
    const { services } = await replaceHostMountsWithCopies(project, copier);
    expect(services['web']?.volumes).toEqual([
      { type: 'volume', source: 'copy-mount-0', read_only: true, volume: { nocopy: true } },
    ]);
  });

  it('are copied if they are read-only, but the mounts below them stay writable', async () => {
    const project = binding({ source: os.tmpdir(), read_only: true, bind: { recursive: 'writable' } });
    const { services } = await replaceHostMountsWithCopies(project, copier);
    expect(services['web']?.volumes).toMatchObject([{ type: 'volume', source: 'copy-mount-0' }]);
  });

  it('share a volume only if one contains the other', async () => {
    const project = binding({ source: '/srv/db/$$a' }, { source: '/srv/db/' }, { source: '/srv/db2' });
    expect((await replaceHostMountsWithCopies(project, copier)).services['web']).toEqual({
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
    const { web } = addDataVolumes(projectOf({}), target).services;
    expect(web?.volumes).toEqual([{ type: 'volume', target: '/data' }]);
  });

  it.each([
    ['a plain volume', {}, 'from nothing', null],
    ["the lab's copy of a directory", { external: true }, 'from v', null],
    [
      'a volume in memory',
      { driver_opts: { type: 'tmpfs' } },
      'from nothing',
      expect.stringContaining('has `driver_opts`'),
    ],
  ])('replaces %s', async (_name, v, name, lack) => {
    const disks = { unavailableReason: null, create: async (from = 'nothing') => `from ${from}` };
    const { volumes } = await moveVolumesToDisks(
      projectOf(mounted('volume'), { volumes: { v } }),
      target,
      disks,
    );
    expect([volumes['v'], disks.unavailableReason]).toEqual([{ name, external: true }, lack]);
  });
});
