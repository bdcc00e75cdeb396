/**
 * Recognises the compose settings and the mounts that are known to give a container access to its host. The lab refuses
 * to start a project that uses them (see ./refusals.ts).
 */
import { realpathSync, statSync } from 'node:fs';
import path from 'node:path';

/** The settings that give access to the host with any value other than false. A dot separates nested keys. */
const ALWAYS_UNSAFE_SETTINGS = [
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

/** The Linux capabilities that a service may add: Docker's defaults, and those that databases and proxies often add. */
const ALLOWED_LINUX_CAPABILITIES = [
  'AUDIT_WRITE CHOWN DAC_OVERRIDE FOWNER FSETID KILL MKNOD NET_BIND_SERVICE NET_RAW SETFCAP SETGID SETPCAP SETUID',
  'SYS_CHROOT IPC_LOCK NET_ADMIN NET_BROADCAST SYS_NICE SYS_PTRACE SYS_RESOURCE',
].flatMap((names) => names.split(' '));

/** The settings that give access to the host only with certain values. Each function recognises those values. */
const UNSAFE_VALUE_TESTS: Readonly<Record<string, (value: string) => boolean>> = {
  cap_add: (value) => !ALLOWED_LINUX_CAPABILITIES.includes(value.toUpperCase().replace(/^CAP_/, '')),
  // These values turn off seccomp, AppArmor or SELinux, or expose kernel paths that are normally masked.
  security_opt: (value) => /unconfined|^label.(disable|type:spc_t)|^disable$|^unmask/.test(value),
  cgroup: (value) => value === 'host',
  uts: (value) => value === 'host',
  userns_mode: (value) => value === 'host',
  'build.entitlements': (value) => value === 'security.insecure',
};

/** The directories with the host's sockets, its devices, its kernel settings, and the files of other containers. */
const SYSTEM_DIRECTORIES = [
  '/run',
  '/var/run',
  '/dev',
  '/proc',
  '/sys',
  '/var/lib/docker',
  '/var/lib/containerd',
  '/var/lib/containers',
];

/** Matches the paths below a system directory that hold ordinary files, namely removable drives and secrets. */
const ORDINARY_SUBDIRECTORIES = /^\/run\/(media|secrets)\//;

/** Matches the devices that every container has anyway, so that mounting them gives no further access. */
export const HARMLESS_DEVICES = /^\/dev\/(null|zero|u?random)$/;

/**
 * Lists the settings of a service that give it access to the host.
 *
 * @param service The service as `docker compose config` prints it.
 * @returns The name of each setting, followed by its value if the value matters, as in `cap_add SYS_ADMIN`.
 */
export function listHostAccessSettings(service: object): readonly string[] {
  const unsafeSettings = ALWAYS_UNSAFE_SETTINGS.filter((setting) =>
    listSettingValues(service, setting).some((value) => value !== false),
  );

  for (const [setting, isUnsafe] of Object.entries(UNSAFE_VALUE_TESTS)) {
    const unsafeValues = listSettingValues(service, setting).map(String).filter(isUnsafe);
    for (const value of unsafeValues) unsafeSettings.push(`${setting} ${value}`);
  }
  return unsafeSettings;
}

/**
 * Checks whether mounting this path would give access to the host. That is the case if the path is a socket or a
 * device, or if it overlaps a system directory. A read-only mount is no protection, because sockets and devices work
 * through it. This function does not search other directories for sockets.
 */
export function isSensitiveHostPath(source: string): boolean {
  if (!path.posix.isAbsolute(source)) return false;

  const { realPath, isSpecialFile } = inspectPath(source);
  if (HARMLESS_DEVICES.test(realPath)) return false;
  return isSpecialFile || isSystemPath(path.posix.normalize(source)) || isSystemPath(realPath);
}

/** Checks whether the path is named like a socket, lies in a system directory, or contains a system directory. */
function isSystemPath(hostPath: string): boolean {
  if (hostPath.endsWith('.sock')) return true;
  if (ORDINARY_SUBDIRECTORIES.test(hostPath)) return false;
  return SYSTEM_DIRECTORIES.some(
    (directory) => isWithin(hostPath, directory) || isWithin(directory, hostPath),
  );
}

function isWithin(innerPath: string, outerPath: string): boolean {
  // Both paths get a trailing slash, so that `/dev` does not contain `/devices`.
  return path.posix.join(innerPath, '/').startsWith(path.posix.join(outerPath, '/'));
}

/**
 * Returns all values that the service has for a setting.
 *
 * @param setting Nested keys, joined by dots. If a key leads to a list, the search continues in each of its items.
 */
function listSettingValues(service: object, setting: string): readonly unknown[] {
  let values: readonly unknown[] = [service];
  for (const key of setting.split('.')) {
    values = values.flatMap((value) => {
      const fields = value as Readonly<Record<string, unknown>> | null;
      return fields?.[key] ?? [];
    });
  }
  return values;
}

/** Resolves symbolic links, and finds out whether the path is a special file such as a socket or a device. */
function inspectPath(source: string): { readonly realPath: string; readonly isSpecialFile: boolean } {
  try {
    const stats = statSync(source);
    return { realPath: realpathSync(source), isSpecialFile: !stats.isFile() && !stats.isDirectory() };
  } catch {
    // A missing path is no error, because the container engine may create it or may run on another machine.
    return { realPath: path.posix.normalize(source), isSpecialFile: false };
  }
}
