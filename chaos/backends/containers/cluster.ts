/**
 * A cluster of real nodes on Docker, as the compose file runs them: unprivileged, read-only, no capability, found by
 * DNS, published on 127.0.0.1 only. A side container per node shares its network namespace for faults and probes. The
 * engine's events report starts and exits that the lab did not cause. A guardian lifts all faults if the lab dies.
 */
import { say } from '../../kernel/messages/message.ts';
import type { Localized } from '../../kernel/messages/message.ts';
import assert from 'node:assert/strict';
import { randomBytes } from 'node:crypto';
import type { ContainerRuntimeClient } from 'testcontainers';
import { NetworkRules } from './network-rules.ts';
import { ContainerNode } from './node.ts';
import { lendClocks } from './lend-clocks.ts';
import { watchContainers } from './events.ts';
import { connectEngine, labelsOf, removeRun } from './engine.ts';
import { Guardian } from '../guardian.ts';
import {
  GUEST_IMAGE,
  NODE_IMAGE,
  ensureFaultsImage,
  ensureGuestImage,
  ensureNodeImage,
  requireOtherImage,
} from './image.ts';
import type { CloseReport, ClusterOptions } from '../../kernel/cluster.ts';
import { startAll } from '../start-all.ts';
import { DISCOVERY_NAME } from '../ports.ts';
import { KEY_FILE, KeyVolume } from './key-volume.ts';
import type { LabNode } from '../lab-node.ts';
import type { Equipment, Guest, KeyStep, Site } from '../site.ts';

export interface ContainerSite extends Site {
  readonly backend: 'containers';
  readonly nodes: readonly ContainerNode[];
  /** what is in force in the nodes' network namespaces */
  readonly rules: NetworkRules;
  /** Creates and starts one more node, with the next name. @param guest its program; default: a normal node */
  grow(guest?: Guest): Promise<LabNode>;
  /** Ends the last node and forgets it. */
  shrink(): Promise<void>;
  /** @returns the keys by fingerprint, as the node's `key` command prints them */
  changeKey(step: KeyStep): Promise<string>;
}

export async function startContainerCluster(options: ClusterOptions): Promise<ContainerSite> {
  const progress = options.progress ?? (() => undefined);
  const engine = await connectEngine();
  await ensureFaultsImage(engine, progress, options.signal);
  const ours = await ensureNodeImage(engine, progress, options.signal);
  if (options.prepare?.firstImage !== undefined)
    await requireOtherImage(engine, options.prepare.firstImage, ours);
  if (options.prepare?.guests === true) await ensureGuestImage(engine, progress, options.signal);

  options.signal?.throwIfAborted();
  const cluster = new DockerCluster(engine, options);
  const giveUp = (): void => cluster.abandon();
  options.signal?.addEventListener('abort', giveUp);
  try {
    await cluster.open(progress);
    options.signal?.throwIfAborted();
  } catch (error) {
    const report = await cluster.close();
    options.cleanedUp?.(report);
    throw error;
  } finally {
    options.signal?.removeEventListener('abort', giveUp);
  }
  return cluster;
}

/** Larger clusters start in waves. When fifty nodes started together on a busy machine, one did not answer in time. */
const AT_ONCE_MAX = 20;
const WAVE = 5;

class DockerCluster implements ContainerSite {
  readonly backend = 'containers';
  readonly runId: string;
  readonly apiToken = randomBytes(24).toString('base64url');
  readonly #nodes: ContainerNode[];
  readonly #options: ClusterOptions;
  readonly #env: Readonly<Record<string, string>>;
  readonly #engine: ContainerRuntimeClient;
  readonly #network: string;
  readonly rules = new NetworkRules(() => this.nodes);
  #images: ReadonlySet<string> = new Set();
  /** the volume with libfaketime and the nodes' clock files; null: they use the machine's clock */
  readonly #clocks: string | null;
  readonly #key: KeyVolume;
  #guardian: Guardian | null = null;
  #unwatch: () => void = () => undefined;
  #closed: Promise<CloseReport> | null = null;

  constructor(engine: ContainerRuntimeClient, options: ClusterOptions) {
    this.#engine = engine;
    this.runId = options.runId;
    this.#network = `aethel-lab-${options.runId}`;
    this.#options = options;
    this.#key = new KeyVolume(engine, options.runId, `${this.#network}-key`);
    this.#clocks = options.prepare?.clocks === true ? `${this.#network}-clocks` : null;
    this.#env = {
      AETHEL_DISCOVERY_DNS: DISCOVERY_NAME,
      AETHEL_CLUSTER_KEY_FILE: KEY_FILE,
      AETHEL_API_TOKEN: this.apiToken,
      AETHEL_LOG_FORMAT: 'pretty',
      ...options.env,
    };
    this.#nodes = Array.from({ length: options.nodes }, (_, i) => this.#make(i));
  }

  get nodes(): readonly ContainerNode[] {
    return this.#nodes;
  }

  async open(progress: (line: string) => void): Promise<void> {
    await this.#engine.network.create({
      Name: this.#network,
      Driver: 'bridge',
      EnableIPv6: false,
      Labels: labelsOf(this.runId),
    });
    this.#guardian = Guardian.over('containers', this.runId);
    this.#unwatch = await watchContainers(this.#engine, this.runId, (name, event) => {
      const node = this.nodes.find((candidate) => name === `${this.#network}-${candidate.name}`);
      void (event === 'start' ? node?.noticeStart() : node?.noticeEnd())?.catch(() => undefined);
    });
    const images = await this.#engine.container.dockerode.listImages();
    this.#images = new Set(images.flatMap(({ RepoTags }) => RepoTags ?? []));
    await this.#key.create();
    if (this.#clocks !== null) await lendClocks(this.#engine, this.runId, this.#clocks);
    progress(`starting ${this.nodes.length} nodes`);
    const wave = this.nodes.length > AT_ONCE_MAX ? WAVE : AT_ONCE_MAX;
    for (let at = 0; at < this.nodes.length; at += wave) {
      this.#options.signal?.throwIfAborted();
      if (at > 0) progress(`${at} nodes answer`);
      await startAll(this.nodes.slice(at, at + wave));
    }
  }

  get equipment(): Equipment {
    const unprepared = (what: 'clocks' | 'disks'): Localized => say(`unsupported.no-${what}`);
    const smallDisks = this.#options.prepare?.smallDisks === true ? null : unprepared('disks');
    return {
      lacks: {
        clocks: this.#clocks === null ? unprepared('clocks') : null,
        smallDisks,
        powerCuts: smallDisks,
      },
      hasImage: (name) => this.#images.has(name),
      isAdopted: false,
    };
  }

  async grow(guest?: Guest): Promise<ContainerNode> {
    assert(guest === undefined || this.#options.prepare?.guests, 'the cluster was not prepared for guests');
    const node = this.#make(this.#nodes.length, guest);
    this.#nodes.push(node);
    await node.start();
    return node;
  }

  async shrink(): Promise<void> {
    const node = this.#nodes.pop();
    await node?.discard();
  }

  changeKey(step: KeyStep): Promise<string> {
    return this.#key.change(step);
  }

  /** @param index from 0 */
  #make(index: number, guest?: Guest): ContainerNode {
    const zone = this.#options.zones?.[index];
    return new ContainerNode(this.#engine, {
      name: `node${index + 1}`,
      network: this.#network,
      runId: this.runId,
      image: guest === undefined ? (this.#options.prepare?.firstImage ?? NODE_IMAGE) : GUEST_IMAGE,
      env: { ...this.#env, ...(zone !== undefined && { AETHEL_ZONE: zone }), ...guest?.env },
      program: guest?.program ?? null,
      adopted: null,
      reachedBy: 'port',
      apiToken: this.apiToken,
      sharesMachineWith: () => this.#nodes.length,
      hasSmallDisk: this.#options.prepare?.smallDisks === true,
      clocks: this.#clocks,
      key: this.#key.name,
      onNamespace: (node, since) => this.rules.reassert(node, since),
      onDeath: (death) => (guest === undefined ? this.#options.died?.(death) : undefined),
    });
  }

  /** Cancels the starts in progress and prevents new ones. */
  abandon(): void {
    for (const node of this.nodes) node.abandon();
  }

  close(): Promise<CloseReport> {
    this.#closed ??= this.#close();
    return this.#closed;
  }

  async #close(): Promise<CloseReport> {
    this.abandon();
    this.#unwatch();
    this.rules.close();
    await Promise.allSettled(this.nodes.map((node) => node.settled()));
    return removeRun(this.#engine, this.runId, this.#guardian);
  }
}
