/**
 * The commands that the demo's page (the control room) sends to its server. The server validates every request against
 * this schema, and the page uses only the type.
 *
 * A lung is one of a node's two transports, P2P or HTTP. The ledger is a payment system that runs on the cluster.
 */
import { z } from 'zod';
import { Key } from '../../node/http/schemas.ts';

/** The name of a node or of a ledger process. */
const Name = z.string().min(1).max(64);
const NodeNames = z.array(Name).min(1).max(100);
const LungChoice = z.enum(['p2p', 'http', 'both']);

export const Command = z.discriminatedUnion('do', [
  /** Blocks all traffic to and from these nodes, on one lung or on both. */
  z.strictObject({ do: z.literal('cut'), nodes: NodeNames, lung: LungChoice }),
  /** Blocks the traffic between two groups of nodes. */
  z.strictObject({ do: z.literal('partition'), groups: z.tuple([NodeNames, NodeNames]), lung: LungChoice }),
  z.strictObject({ do: z.literal('kill'), node: Name }),
  z.strictObject({ do: z.literal('freeze'), node: Name }),
  /** Starts a killed node, resumes a frozen node, or restarts a running node. */
  z.strictObject({ do: z.literal('restart'), node: Name }),
  /** Heals the fault with this id. */
  z.strictObject({ do: z.literal('heal'), fault: z.number().int().positive() }),
  z.strictObject({ do: z.literal('heal-all') }),
  z.strictObject({ do: z.literal('write'), node: Name, key: Key, value: z.string().max(1000) }),
  /** Creates a conflict by writing one key on two nodes at the same time. */
  z.strictObject({ do: z.literal('conflict') }),
  /** Resolves the conflict with a write that replaces all of its concurrent values. */
  z.strictObject({ do: z.literal('settle') }),
  /** Kills one process of the ledger. */
  z.strictObject({ do: z.literal('kill-ledger'), process: Name }),
  /**
   * Makes the demo's payer spend his whole balance. The ledger has two sites, and one of them holds his money. With
   * `far`, he pays at the other site. With `twice`, he pays at both sites at once.
   */
  z.strictObject({ do: z.literal('spend'), kind: z.enum(['far', 'twice']) }),
  /**
   * Begins the drill in which the ledger's first site is lost. The site is cut off from all other nodes. With
   * `destroyed`, its processes and nodes are then killed. With `isolated`, they keep running. With `connected`, they
   * die together with the links, so that the site is connected until its end.
   */
  z.strictObject({ do: z.literal('lose-site'), how: z.enum(['connected', 'destroyed', 'isolated']) }),
  /** Runs the operator's command that takes over the lost site, and lists the settled payments that were lost. */
  z.strictObject({ do: z.literal('take-over') }),
  /** Reconnects an isolated site after its takeover, and waits until its old processes have stopped. */
  z.strictObject({ do: z.literal('return-site') }),
  /** Heals all faults, checks the ledger's history, and produces a signed archive of the results. */
  z.strictObject({ do: z.literal('audit') }),
  /** Starts the guided tour. */
  z.strictObject({ do: z.literal('tour') }),
  z.strictObject({ do: z.literal('stop-tour') }),
]);
export type Command = z.infer<typeof Command>;

/**
 * The header that protects against cross-site request forgery. Every request that changes something must carry the
 * server's token in this header. Pages of other sites can neither read the token nor send the header.
 */
export const TOKEN_HEADER = 'x-aethel-room-token';
