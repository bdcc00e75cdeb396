/**
 * Says which commands of Redis read or write data. The table of ioredis has the core commands. This file adds the
 * subcommands, and the commands of the modules that are part of Redis 8.
 *
 * @see https://redis.io/docs/latest/commands/
 */
import { exists, hasFlag } from '@ioredis/commands';
import type { RequestKind } from '../../../core/wire-protocol.ts';

/** For each beginning of a command's name, the endings with which the command writes, and those with which it reads. */
const FURTHER_COMMANDS = {
  'XGROUP ': { write: 'CREATE CREATECONSUMER DELCONSUMER DESTROY SETID', read: '' },
  'XINFO ': { write: '', read: 'CONSUMERS GROUPS STREAM' },
  'FUNCTION ': { write: 'DELETE FLUSH LOAD RESTORE', read: '' },
  'OBJECT ': { write: '', read: 'ENCODING FREQ IDLETIME REFCOUNT' },
  'MEMORY ': { write: '', read: 'USAGE' },
  V: { write: 'ADD REM SETATTR', read: 'CARD DIM EMB GETATTR INFO ISMEMBER LINKS RANDMEMBER RANGE SIM' },
  'JSON.': {
    write:
      'ARRAPPEND ARRINSERT ARRPOP ARRTRIM CLEAR DEL FORGET MERGE MSET NUMINCRBY NUMMULTBY SET STRAPPEND TOGGLE',
    read: 'ARRINDEX ARRLEN GET MGET OBJKEYS OBJLEN RESP STRLEN TYPE',
  },
  'TS.': {
    write: 'ADD ALTER CREATE CREATERULE DECRBY DEL DELETERULE INCRBY MADD',
    read: 'GET INFO MGET MRANGE MREVRANGE QUERYINDEX RANGE REVRANGE',
  },
  'BF.': { write: 'ADD INSERT LOADCHUNK MADD RESERVE', read: 'CARD EXISTS INFO MEXISTS' },
  'CF.': { write: 'ADD ADDNX DEL INSERT INSERTNX LOADCHUNK RESERVE', read: 'COUNT EXISTS INFO MEXISTS' },
  'CMS.': { write: 'INCRBY INITBYDIM INITBYPROB MERGE', read: 'INFO QUERY' },
  'TOPK.': { write: 'ADD INCRBY RESERVE', read: 'COUNT INFO LIST QUERY' },
  'TDIGEST.': {
    write: 'ADD CREATE MERGE RESET',
    read: 'BYRANK BYREVRANK CDF INFO MAX MIN QUANTILE RANK REVRANK TRIMMED_MEAN',
  },
  'FT.': {
    write: 'ALIASADD ALIASDEL ALIASUPDATE ALTER CREATE DICTADD DICTDEL DROPINDEX SUGADD SUGDEL SYNUPDATE',
    read: 'AGGREGATE DICTDUMP INFO SEARCH SPELLCHECK SUGGET SUGLEN SYNDUMP TAGVALS',
  },
};

const KINDS_BY_NAME = new Map(
  Object.entries(FURTHER_COMMANDS).flatMap(([prefix, endings]) =>
    (['write', 'read'] as const).flatMap((kind) =>
      (endings[kind].match(/\w+/g) ?? []).map((ending) => [`${prefix}${ending}`, kind] as const),
    ),
  ),
);
const HANDSHAKE_COMMANDS = new Set(['auth', 'hello']);
/** The proxy cannot see what these commands execute, so it assumes that they write. */
const OPAQUE_COMMANDS = new Set(['eval', 'evalsha', 'fcall', 'exec']);

/**
 * @param command The first word of the request, in lower case.
 * @param name The name of the request, in capitals, and with its subcommand if it has one.
 */
export function classifyCommand(command: string, name: string): RequestKind {
  if (HANDSHAKE_COMMANDS.has(command)) return 'handshake';
  if (OPAQUE_COMMANDS.has(command)) return 'write';

  const kind = KINDS_BY_NAME.get(name);
  if (kind !== undefined || !exists(command)) return kind ?? 'other';
  if (hasFlag(command, 'write')) return 'write';
  return hasFlag(command, 'readonly') ? 'read' : 'other';
}
