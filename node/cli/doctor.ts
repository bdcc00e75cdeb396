/**
 * `doctor`: what an operator looks at first when something is wrong: the settings, the node, its members over both
 * lungs, their clocks and versions, and free space. Each problem says what to do.
 */
import { existsSync, statfsSync } from 'node:fs';
import { disk } from '../config/exposure.ts';
import { inspectConfig } from '../config/config.ts';
import { EXIT, lineOf, messageOf } from '../errors.ts';
import type { StatusResponse } from '../http/schemas.ts';
import { VERSION } from '../version.ts';
import type { Command } from './command.ts';
import type { NodeClient } from './node-client.ts';
import { statusOf } from './node-commands.ts';
import { settingOf } from './settings.ts';

export interface Finding {
  readonly about: 'settings' | 'node' | 'members' | 'clocks' | 'versions' | 'room';
  readonly isFine: boolean;
  readonly text: string;
  /** what to do; null: nothing */
  readonly advice: string | null;
}

/** What doctor learns about a node from its `/metrics` response. */
export interface Seen {
  readonly url: string;
  readonly version: string;
  /** its clock minus ours, ms */
  readonly aheadMs: number;
}

/** The Date header has a resolution of one second. Members refuse records that are 60 s ahead. */
const CLOCK_MAX_MS = 5_000;
const DISK_FREE_MIN = 0.15;
const PATIENCE_MS = 5_000;
const PEERS_ASKED_MAX = 32;

export const DOCTOR: Command = {
  name: 'doctor',
  summary: 'look for what is wrong, and say what to do',
  asksNode: true,
  help:
    'Checks settings, the node, its members over both lungs, clocks, versions and room. Exits with 7 if it finds a ' +
    'problem.',
  examples: ['docker compose exec node aethel doctor'],
  run: async ({ node, value, say }) => {
    const findings = await examine(node, ofSettings(value('at') !== undefined));
    const lines = findings.map(
      ({ isFine, about, text, advice }) =>
        `${isFine ? 'ok     ' : 'PROBLEM'}  ${about}: ${text}${advice === null ? '' : `\n         -> ${advice}`}`,
    );
    const isFine = findings.every((finding) => finding.isFine);
    say(lines.join('\n'), { ok: isFine, findings });
    return isFine ? EXIT.ok : EXIT.no;
  },
};

async function examine(nodeOf: () => NodeClient, settings: readonly Finding[]): Promise<readonly Finding[]> {
  let node: NodeClient;
  let status: StatusResponse;
  try {
    node = nodeOf();
    status = await statusOf(node);
  } catch (error) {
    const advice = 'Start the node, or read the end of its log. Is --at right, and the token?';
    return [...settings, { about: 'node', isFine: false, text: messageOf(error), advice }];
  }
  const others = status.peers
    .flatMap(({ url }) => (url === null ? [] : node.at(url)))
    .slice(0, PEERS_ASKED_MAX);
  const seen = await Promise.all([node, ...others].map(look));
  const answering = seen.filter((one) => one !== null);
  return [...settings, ...ofNode(status), ...ofMembers(status), ...ofOthers(answering), ...ofDisk()];
}

function ofSettings(isRemote: boolean): readonly Finding[] {
  const { problems, warnings, secrets, clusterKeyFile } = inspectConfig(process.env, disk);
  // An operator's own machine has no cluster key, and runs no node.
  if (isRemote && clusterKeyFile === null && !secrets.has('AETHEL_CLUSTER_KEY')) return [];
  const toFinding =
    (isFine: boolean) =>
    (problem: (typeof problems)[number]): Finding => ({
      about: 'settings',
      isFine,
      text: lineOf(problem),
      advice: 'Change it in the environment or in .env. `aethel config check` shows all settings.',
    });
  if (problems.length + warnings.length === 0) return [fine('settings', 'no problems')];
  // The only warnings about certificates are about their dates, and those end in an outage.
  const noted = warnings.map((one) => toFinding(!/^AETHEL_TLS_(CERT|CLIENT_CA)_/.test(one.name))(one));
  return [...problems.map(toFinding(false)), ...noted];
}

export function ofNode({ conditions = [] }: StatusResponse): readonly Finding[] {
  return [
    ...(conditions.some((one) => one.blocks_readiness) ? [] : [fine('node', 'it is ready')]),
    ...conditions.map(({ text, remedy }): Finding => ({
      about: 'node',
      isFine: false,
      text,
      advice: remedy,
    })),
  ];
}

/**
 * A node of a large cluster has links with its active view only. For other members it only knows who is absent. A
 * member that has left, or no longer counts, is not expected to answer.
 */
export function ofMembers({ peers: all, members, merkle_root, enabled }: StatusResponse): readonly Finding[] {
  const isActive = ({ peer_id: id }: { readonly peer_id: string }): boolean =>
    members?.active_view?.includes(id) ?? true;
  const counting = (members?.absent ?? []).filter(({ counts_until }) => counts_until !== null);
  const absent = counting.map(({ peer_id }) => {
    const url = all.find((peer) => peer.peer_id === peer_id)?.url ?? null;
    return notReached(url === null ? peer_id : `${peer_id} (${url})`);
  });
  const peers = all.filter(
    (peer) => isActive(peer) && (peer.p2p.state === 'alive' || peer.http.state === 'alive'),
  );
  const unlinked = peers.flatMap(({ peer_id, url, p2p, http }): readonly Finding[] => {
    const who = `${peer_id} (${url ?? 'URL unknown'})`;
    const [overP2p, overHttp] = [p2p.state === 'alive' || !enabled, http.state === 'alive'];
    // While P2P works, a member may not have been heard over HTTP yet.
    if (overP2p && (overHttp || http.state === 'unknown')) return [];
    const text = `${who} is reached over ${overHttp ? 'HTTP' : 'P2P'} only`;
    const port = overHttp ? 'P2P port (9000 by default)' : 'HTTP port (8000 by default)';
    const advice = `Allow TCP to its ${port}, in both directions.`;
    return [{ about: 'members', isFine: false, text, advice }];
  });
  const findings = [...unlinked, ...absent];
  const unlike = peers.filter((peer) => peer.merkle_root !== null && peer.merkle_root !== merkle_root).length;
  const roots = unlike === 0 ? '' : `; ${unlike} have another root, which is normal while clients write`;
  return findings.length > 0 ? findings : [fine('members', `${peers.length} others are reached${roots}`)];
}

function notReached(who: string): Finding {
  const advice = 'Start it, or check the network. If it is gone for good: aethel member forget.';
  return { about: 'members', isFine: false, text: `${who} is not reached`, advice };
}

export function ofOthers([own, ...others]: readonly Seen[]): readonly Finding[] {
  if (own === undefined) return [];
  const late = others.filter(({ aheadMs }) => Math.abs(aheadMs - own.aheadMs) > CLOCK_MAX_MS);
  const clocks = late.map(({ url, aheadMs }): Finding => {
    const seconds = Math.round((aheadMs - own.aheadMs) / 1_000);
    const text = `the clock of ${url} is ${Math.abs(seconds)} s ${seconds > 0 ? 'ahead' : 'behind'}`;
    return { about: 'clocks', isFine: false, text, advice: 'Correct the clocks, for example with NTP.' };
  });
  const versions = [...new Set([own, ...others].map(({ version }) => version))];
  const text = versions.length === 1 ? `all have ${versions[0]}` : `there are ${versions.join(', ')}`;
  const advice = versions.length === 1 ? null : 'Finish the upgrade: run one version on all nodes.';
  return [
    ...(clocks.length > 0 ? clocks : [fine('clocks', `${others.length + 1} agree`)]),
    { about: 'versions', isFine: true, text, advice },
    ...(own.version === VERSION ? [] : [fine('versions', `this command has ${VERSION}`)]),
  ];
}

/** Finds nothing when the state is not on this machine. */
function ofDisk(): readonly Finding[] {
  const dirs = [settingOf('AETHEL_STATE_SLOTS'), settingOf('AETHEL_STATE_DIR')];
  const dir = dirs.find((one) => one !== null && existsSync(one)) ?? null;
  if (dir === null) return [];
  const { bavail, blocks } = statfsSync(dir);
  const text = `the disk with the state directory has ${Math.round((100 * bavail) / blocks)} % left`;
  if (bavail >= DISK_FREE_MIN * blocks) return [fine('room', text)];
  return [{ about: 'room', isFine: false, text, advice: 'Free some space, or move to a larger disk.' }];
}

/** Null when the node does not answer. The check of the members already reports that. */
async function look(node: NodeClient): Promise<Seen | null> {
  try {
    const askedAt = Date.now();
    const response = await node.open('/metrics', { silenceMaxMs: PATIENCE_MS });
    const aheadMs = Date.parse(response.headers.date ?? '') - (askedAt + Date.now()) / 2;
    const chunks: Buffer[] = [];
    for await (const chunk of response) chunks.push(chunk as Buffer);
    const [, version = 'unknown'] =
      /^aethel_build_info\{[^}]*version="([^"]*)"/m.exec(Buffer.concat(chunks).toString('utf8')) ?? [];
    return { url: node.url, version, aheadMs };
  } catch {
    return null;
  }
}

function fine(about: Finding['about'], text: string): Finding {
  return { about, isFine: true, text, advice: null };
}
