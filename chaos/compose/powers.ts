/** The settings and the mounts that are known to give a container power over the machine on which it runs. */
import { realpathSync, statSync } from 'node:fs';
import path from 'node:path';

/** Settings that give power with any value. */
const SWITCHES = [
  'privileged',
  'devices',
  'device_cgroup_rules',
  'gpus',
  'deploy.resources.reservations.devices',
  'cgroup_parent',
  'use_api_socket',
  'provider',
  'build.privileged',
  'post_start.privileged',
  'pre_stop.privileged',
];

/** Docker's default capabilities, then those that databases and proxies commonly add. */
const CAPABILITIES = [
  'AUDIT_WRITE CHOWN DAC_OVERRIDE FOWNER FSETID KILL MKNOD NET_BIND_SERVICE NET_RAW SETFCAP SETGID SETPCAP SETUID',
  'SYS_CHROOT IPC_LOCK NET_ADMIN NET_BROADCAST SYS_NICE SYS_PTRACE SYS_RESOURCE',
].flatMap((names) => names.split(' '));

/** Settings that give power with some values. */
const CHOICES: Readonly<Record<string, (value: string) => boolean>> = {
  cap_add: (value) => !CAPABILITIES.includes(value.toUpperCase().replace(/^CAP_/, '')),
  security_opt: (value) => /unconfined|^label.(disable|type:spc_t)|^disable$|^unmask/.test(value),
  cgroup: (value) => value === 'host',
  uts: (value) => value === 'host',
  userns_mode: (value) => value === 'host',
  'build.entitlements': (value) => value === 'security.insecure',
};

/** Where a machine keeps its sockets, its devices, the kernel's settings, and the files of other containers. */
const SYSTEM = [
  '/run',
  '/var/run',
  '/dev',
  '/proc',
  '/sys',
  '/var/lib/docker',
  '/var/lib/containerd',
  '/var/lib/containers',
];
/** Below them, but ordinary files: removable drives, and prepared secrets. */
const ORDINARY = /^\/run\/(media|secrets)\//;
/** Every container has these anyway. */
export const COMMON_DEVICES = /^\/dev\/(null|zero|u?random)$/;

/** @param service as `docker compose config` prints it. @returns its settings that give power */
export function powersOf(service: object): readonly string[] {
  return [
    ...SWITCHES.filter((setting) => valuesAt(service, setting).some((value) => value !== false)),
    ...Object.entries(CHOICES).flatMap(([setting, isPower]) =>
      valuesAt(service, setting)
        .map(String)
        .filter(isPower)
        .map((value) => `${setting} ${value}`),
    ),
  ];
}

/**
 * Whether a mount of this path is a socket or a device, or overlaps a system directory. A read-only mount is no
 * protection: sockets and devices work through it. This does not search other directories for sockets.
 */
export function leadsIntoMachine(source: string): boolean {
  if (!path.posix.isAbsolute(source)) return false;
  const { real, isSpecial } = lookAt(source);
  const isWithin = (inner: string, outer: string): boolean =>
    path.posix.join(inner, '/').startsWith(path.posix.join(outer, '/'));
  if (COMMON_DEVICES.test(real)) return false;
  return (
    isSpecial ||
    [path.posix.normalize(source), real].some(
      (place) =>
        place.endsWith('.sock') ||
        (!ORDINARY.test(place) &&
          SYSTEM.some((system) => isWithin(place, system) || isWithin(system, place))),
    )
  );
}

/** @param setting names joined by dots. A list on the way counts as all its items */
function valuesAt(service: object, setting: string): readonly unknown[] {
  let values: readonly unknown[] = [service];
  for (const name of setting.split('.'))
    values = values.flatMap((one) => (one as Readonly<Record<string, unknown>> | null)?.[name] ?? []);
  return values;
}

function lookAt(source: string): { readonly real: string; readonly isSpecial: boolean } {
  try {
    const stats = statSync(source);
    return { real: realpathSync(source), isSpecial: !stats.isFile() && !stats.isDirectory() };
  } catch {
    // The engine may create the path, or run on another machine.
    return { real: path.posix.normalize(source), isSpecial: false };
  }
}
