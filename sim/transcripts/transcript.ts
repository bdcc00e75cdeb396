/**
 * Runs the commands of a transcript on a small simulated cluster, and writes below each block what happened. See
 * README.md.
 */
import type { AckDemand } from '../../node/protocol/inputs-effects.ts';
import { CORE_DEFAULTS } from '../../node/protocol/defaults.ts';
import type { LungName } from '../../node/protocol/events.ts';
import type { NodeId } from '../../node/protocol/ids.ts';
import { haveEqualRoots, makeHosts } from '../cluster.ts';
import type { DiskImage } from '../disk.ts';
import { Faults } from '../faults.ts';
import type { Host } from '../host.ts';
import { topologyOf } from '../topology.ts';
import { World, WORLD_DEFAULTS } from '../world.ts';
import { count, describeEvent, describeInput, describeOutcome } from './describe.ts';

const SEED = 1;
const RULE = '----';
const NAMES = 'ABCDEFGH';
const ACK_TIMEOUT_MS = 1_000;
/** Time for new nodes to meet each other and reach the mode P2P. */
const MEET_MS = 3_000;

/** @returns the text with the outcome of each block as it is now */
export function play(text: string): string {
  const cluster = new Cluster();
  return text
    .trimEnd()
    .split('\n\n')
    .map((block) => {
      const [commands = ''] = block.split(`\n${RULE}`);
      const lines = commands.split('\n').filter((line) => !line.startsWith('#'));
      if (lines.length === 0) return block;
      return [commands, RULE, ...cluster.perform(lines)].join('\n');
    })
    .join('\n\n')
    .concat('\n');
}

class Cluster {
  readonly #world = new World({ ...WORLD_DEFAULTS, seed: SEED });
  #hosts: readonly Host[] = [];
  #faults = new Faults(0);
  readonly #backups = new Map<Host, DiskImage>();
  #healings: (() => void)[] = [];
  #said: string[] = [];
  /** when the block under way began */
  #from = 0;

  perform(commands: readonly string[]): readonly string[] {
    this.#said = [];
    this.#from = this.#world.now;
    for (const command of commands) this.#perform(command);
    return this.#said;
  }

  #perform(command: string): void {
    const [verb = '', ...words] = command.match(/(?:[^\s"]|"[^"]*")+/g) ?? [];
    const [first = '', second = '', third = ''] = words;
    switch (verb) {
      case 'nodes':
        return this.#start(Number(first), words.slice(1));
      case 'run':
        return this.#world.runTo(this.#world.now + msOf(first));
      case 'quietly': {
        const said = [...this.#said];
        this.#perform(words.join(' '));
        this.#said = said;
        return;
      }
      case 'write':
        return this.#write(this.#host(first), [second], third, words[3]);
      case 'delete':
        return this.#write(this.#host(first), [second], null, words[2]);
      case 'fill':
        return this.#write(this.#host(first), numbered(second, Number(third)), '1', undefined);
      case 'cut':
        return this.#cut(first, second.split('+') as LungName[]);
      case 'heal':
        for (const heal of this.#healings.splice(0)) heal();
        return;
      case 'kill':
        return this.#host(first).kill();
      case 'start':
        return this.#host(first).start();
      case 'backup':
        return void this.#backups.set(this.#host(first), this.#host(first).backup());
      case 'restore':
        return this.#host(first).restore(this.#backups.get(this.#host(first)) ?? this.#host(first).backup());
      case 'lose':
        return lose(this.#host(first), Number(second));
      case 'clock':
        this.#host(first).clockOffsetMs = msOf(second);
        return;
      case 'force':
        return this.#host(first).force(second === 'P2P' || second === 'HTTP' ? second : null);
      case 'show':
        return this.#show(words);
      default:
        throw new RangeError(`no command ${verb}: see sim/transcripts/README.md`);
    }
  }

  /** Starts the nodes and lets them meet. */
  #start(nodes: number, options: readonly string[]): void {
    this.#faults = new Faults(nodes);
    this.#world.rule = this.#faults.rule;
    const nameOf = (id: NodeId): string => NAMES.charAt(this.#hosts.findIndex((host) => host.id === id));
    const events: (string | null)[] = [];
    this.#hosts = makeHosts(this.#world, {
      seed: SEED,
      hosts: Array.from({ length: nodes }, () => ({ flushMs: 1, driftPpm: 0, offsetMs: 0 })),
      topology: topologyOf(SEED, nodes, null),
      wire: false,
      core: CORE_DEFAULTS,
      sabotage: {},
      watch: {
        // A host reports a step after its events, and readers want the cause first.
        stepped: (host, input) => {
          for (const what of [describeInput(input, nameOf), ...events.splice(0)]) this.#say(host, what);
        },
        emitted: (_host, event) => void events.push(describeEvent(event, nameOf)),
        durable: () => undefined,
      },
      keepsEvents: false,
    });
    for (const host of options.includes('asleep') ? this.#hosts.slice(0, -1) : this.#hosts) host.start();
    this.#world.runTo(MEET_MS);
    this.#said = [];
  }

  #write(host: Host, keys: readonly string[], value: string | null, w: string | undefined): void {
    const what = keys.length === 1 ? (keys[0] ?? '') : `${keys.length} keys`;
    const entries = keys.map((key) => ({ key, value }));
    host.write(entries, (outcome) => this.#say(host, describeOutcome(what, outcome)), demandOf(w));
  }

  /** `A|BC`: packets between the sides vanish, and nobody is told. */
  #cut(sides: string, lungs: readonly LungName[]): void {
    const [from = [], to = []] = sides
      .split('|')
      .map((side) => Array.from(side, (name) => NAMES.indexOf(name)));
    this.#healings.push(this.#faults.cut({ from, to, lungs, oneWay: false }));
  }

  #show(keys: readonly string[]): void {
    const up = this.#hosts.filter(({ isUp }) => isUp);
    this.#said.push(haveEqualRoots(up) ? 'all roots are equal' : 'roots differ');
    for (const host of up) {
      const { state } = host.core;
      const values = keys.map((key) => `${key} = ${state.get(key)?.winner.value ?? 'nothing'}`);
      const facts = [host.core.mode().mode, count(state.recordCount(), 'record'), ...values];
      this.#said.push(`${NAMES.charAt(host.number)}: ${facts.join(', ')}`);
    }
  }

  #say(host: Host, what: string | null): void {
    if (what === null) return;
    const at = `+${(this.#world.now - this.#from).toFixed(0)} ms`;
    this.#said.push(`${at.padStart(9)}  ${NAMES.charAt(host.number)} ${what}`);
  }

  #host(name: string): Host {
    const host = this.#hosts[NAMES.indexOf(name)];
    if (host === undefined) throw new RangeError(`no node ${name}`);
    return host;
  }
}

/** The disk of a stopped node loses its newest records, but its version vector still includes them. */
function lose(host: Host, count: number): void {
  const { records, meta } = host.backup();
  host.restore({ records: new Map([...records].slice(0, -count)), meta });
}

function demandOf(w: string | undefined): AckDemand | null {
  if (w === undefined) return null;
  const need = w.slice('w='.length);
  return { need: need === 'majority' || need === 'all' ? need : Number(need), timeoutMs: ACK_TIMEOUT_MS };
}

function numbered(prefix: string, count: number): readonly string[] {
  return Array.from({ length: count }, (_, n) => `${prefix}${n}`);
}

/** `250ms`, `3s`, `-1h` */
function msOf(text: string): number {
  const [, number = '', unit = ''] = /^(-?\d+)(ms|s|m|h)$/.exec(text) ?? [];
  const factor = { ms: 1, s: 1_000, m: 60_000, h: 3_600_000 }[unit];
  if (factor === undefined) throw new RangeError(`invalid duration: ${text}`);
  return Number(number) * factor;
}
