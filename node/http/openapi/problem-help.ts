/**
 * Help texts for the problems (error responses as in RFC 9457) of the HTTP API, in English and Portuguese. Each text
 * explains what a type of problem means and what the client can do about it. `GET /problems/<name>` shows these texts.
 *
 * The texts are general. The field `detail` of an error response describes the individual case.
 */
import type { ProblemSlug } from '../../errors.ts';

/** The supported languages, in the same order as the texts of each entry in `PROBLEM_HELP`. */
export const LANGUAGES = ['en', 'pt-BR'] as const;
export type Language = (typeof LANGUAGES)[number];

/** The help for each type of problem. The texts are plain text, with code in backticks. */
export const PROBLEM_HELP: Readonly<Record<ProblemSlug, readonly [en: string, pt: string]>> = {
  'bad-request': [
    'The request has a mistake: an unknown parameter, a wrong value, or broken HTTP. Correct it as `detail` says.',
    'A requisição tem um erro: um parâmetro desconhecido, um valor errado ou HTTP inválido. `detail` diz qual.',
  ],
  'malformed-json': [
    'The body is not valid JSON, or has numbers or names that would be lost. `detail` says where.',
    'O corpo não é JSON válido, ou tem números ou nomes que se perderiam. `detail` diz onde.',
  ],
  'invalid-key': [
    'The key is empty, too long, reserved, or cannot be used in a URL.',
    'A chave está vazia, é longa demais, é reservada ou não pode estar em uma URL.',
  ],
  'invalid-encoding': [
    'The path or the query is not valid percent-encoded UTF-8. Encode each part, slashes of a key as `%2F`.',
    'O caminho ou a query não é UTF-8 válido em percent-encoding. Codifique cada parte; uma barra vira `%2F`.',
  ],
  unauthorized: [
    'The call needs an API token, or the token is wrong. Send `Authorization: Bearer <token>`.',
    'A chamada exige um token da API, ou o token está errado. Envie `Authorization: Bearer <token>`.',
  ],
  forbidden: [
    'The token does not allow this, or there is no token and the client is not on the same machine.',
    'O token não permite isso, ou não há token e o cliente não está na mesma máquina.',
  ],
  'not-found': [
    'The key has no value. If writes lost against a delete, `siblings` has them.',
    'A chave não tem valor. Se escritas perderam para uma exclusão, elas estão em `siblings`.',
  ],
  'not-in-log': [
    'The node’s log of commits does not have this size or sequence, or no longer keeps it. `detail` says which.',
    'O log de commits do nó não tem esse tamanho ou essa sequência, ou já não os guarda. `detail` diz qual.',
  ],
  'unknown-route': [
    'The API has no such path. `/docs` has all of them.',
    'A API não tem esse caminho. `/docs` mostra todos.',
  ],
  'method-not-allowed': [
    'The path does not support this method. The `Allow` header lists the supported methods.',
    'O caminho não aceita esse método. O cabeçalho `Allow` mostra os que ele aceita.',
  ],
  'request-timeout': [
    'The request did not arrive completely in time. Send it faster, or in smaller parts.',
    'A requisição não chegou inteira a tempo. Envie-a mais rápido, ou em partes menores.',
  ],
  'too-late': [
    'The write got its turn after its `Aethel-Deadline`, so nothing was written. Compare your clock with `now`.',
    'A vez da escrita chegou depois do seu `Aethel-Deadline`, então nada foi escrito. Compare o seu relógio com `now`.',
  ],
  'precondition-failed': [
    'The key has changed: the condition in `If-Match` or `If-None-Match` does not hold. Read it before you retry.',
    'A chave mudou: a condição em `If-Match` ou `If-None-Match` não vale. Leia-a de novo e decida outra vez.',
  ],
  'too-large': [
    'The body or a value is larger than the node accepts. Split the value.',
    'O corpo ou um valor é maior do que o nó aceita. Divida o valor.',
  ],
  'unsupported-media-type': [
    'The body must be `application/json` in UTF-8, without compression.',
    'O corpo precisa ser `application/json` em UTF-8, sem compressão.',
  ],
  'expectation-failed': [
    'The node supports only `Expect: 100-continue`.',
    'O nó só aceita `Expect: 100-continue`.',
  ],
  'unknown-host': [
    'The node does not know the host name of the request. Add it to `AETHEL_HTTP_NAMES`, or use an address.',
    'O nó não conhece o nome de host da requisição. Acrescente-o a `AETHEL_HTTP_NAMES`, ou use um endereço.',
  ],
  'idempotency-key-reused': [
    'This `Idempotency-Key` was already used for a different request. Use a new one for each write.',
    'Esta `Idempotency-Key` já veio com uma requisição diferente. Use uma nova para cada escrita.',
  ],
  'headers-too-large': [
    'A request may have 100 headers, of 16 KiB in all. Remove some, such as cookies.',
    'Uma requisição pode ter 100 cabeçalhos, com 16 KiB no total. Remova alguns, como cookies.',
  ],
  internal: [
    'A bug in the node prevented an answer. Its log has the details; please report them.',
    'Um defeito no nó impediu a resposta. O log tem os detalhes; por favor, relate-os.',
  ],
  unavailable: [
    'The node is busy: too many connections, writes, listings or streams. Wait for `Retry-After`, or use another node.',
    'O nó está ocupado: conexões, escritas, listagens ou fluxos demais. Aguarde `Retry-After`, ou use outro nó.',
  ],
  'cut-off': [
    'The node reaches no other member, so its data may be old. Use another node, or leave out `Aethel-Require`.',
    'O nó não alcança outro membro, então os dados podem estar velhos. Use outro nó, ou omita `Aethel-Require`.',
  ],
  'behind-session': [
    'A write in `Aethel-Session` has not reached this node. Retry, or check the node that took the write.',
    'Uma escrita de `Aethel-Session` não chegou a este nó. Tente de novo, ou verifique o nó que a aceitou.',
  ],
  'too-few-members': [
    'Too few members can be reached. Nothing was written. Check the other nodes, or use a smaller `w`.',
    'Há poucos membros ao alcance. Nada foi escrito. Verifique os outros nós, ou use um `w` menor.',
  ],
  'too-few-zones': [
    'Too few zones can be reached. Nothing was written. Check the zones in `unreachable_zones`, or ask for fewer.',
    'Há poucas zonas ao alcance. Nada foi escrito. Verifique as zonas em `unreachable_zones`, ou peça menos zonas.',
  ],
  'bad-clock': [
    'The clock of the node differs too much from the others, so it takes no writes. Fix it, or use another node.',
    'O relógio do nó está longe demais dos outros, então ele não aceita escritas. Acerte o relógio, ou use outro nó.',
  ],
  'identity-in-use': [
    'Another running node has the same identity. Give each node a state directory of its own.',
    'Outro nó em execução tem a mesma identidade. Dê a cada nó o seu próprio diretório de estado.',
  ],
  'not-admitted': [
    'The operator has not admitted this node, or has revoked it. Use another node.',
    'O operador não admitiu este nó, ou o revogou. Use outro nó.',
  ],
  starting: [
    'The node is still loading its state. Try again after `Retry-After`.',
    'O nó ainda está carregando o seu estado. Tente de novo após `Retry-After`.',
  ],
  'catching-up': [
    'The node may lack records that the members had when it started. Nothing was done. Use another node, or wait.',
    'O nó pode não ter registros que os membros tinham quando ele iniciou. Nada foi feito. Use outro nó, ou espere.',
  ],
  healing: [
    'The store of the node lost records, and the members are returning them. Use another node until then.',
    'O armazenamento do nó perdeu registros, e os membros os estão devolvendo. Até lá, use outro nó.',
  ],
  recovering: [
    'The node has lost records, and refuses conditions and quorums until enough members respond. Use another node.',
    'O nó perdeu registros. Ele recusa condições e quóruns até que membros suficientes respondam. Use outro nó.',
  ],
  stopping: ['The node is stopping. Use another node.', 'O nó está parando. Use outro nó.'],
  'storage-failed': [
    'The disk refused the write, so it is not acknowledged. The node keeps trying. Check the disk.',
    'O disco recusou a escrita, então ela não está confirmada. O nó continua tentando. Verifique o disco.',
  ],
  'too-few-acks': [
    'The write is durable on this node and keeps spreading, but too few members had it in time. Do not repeat it.',
    'A escrita é durável neste nó e continua a se espalhar, mas poucos membros a tinham a tempo. Não a repita.',
  ],
  'storage-full': [
    'The disk is full, or a limit for records is reached. Free space, raise the limit, or delete keys.',
    'O disco está cheio, ou um limite de registros foi atingido. Libere espaço, aumente o limite ou apague chaves.',
  ],
  'not-a-member': createMemberOnlyHelp(
    'It does not prove that it has the cluster key.',
    'Ele não prova que tem a chave do cluster.',
  ),
  outsider: createMemberOnlyHelp('The operator has not admitted it.', 'O operador não o admitiu.'),
  'unknown-session': createMemberOnlyHelp(
    'The session has ended, and a new one begins.',
    'A sessão terminou, e uma nova começa.',
  ),
  replayed: createMemberOnlyHelp('The message is a replay.', 'A mensagem já veio antes.'),
  'other-body': createMemberOnlyHelp('The message was changed on its way.', 'A mensagem foi alterada no caminho.'),
  'not-understood': createMemberOnlyHelp(
    'The versions of the nodes may differ.',
    'As versões dos nós podem ser diferentes.',
  ),
  busy: createMemberOnlyHelp(
    'This node is busy, and the other one tries again.',
    'Este nó está ocupado, e o outro tenta de novo.',
  ),
  'no-answer': createMemberOnlyHelp(
    'This node took too long, and the other one tries again.',
    'Este nó demorou demais, e o outro tenta de novo.',
  ),
};

/** Creates the help for a problem that occurs only between members (the nodes of a cluster) and never for clients. */
function createMemberOnlyHelp(english: string, portuguese: string): readonly [string, string] {
  return [
    `Only members get this answer, when they exchange data. ${english}`,
    `Só membros recebem esta resposta, ao trocar dados. ${portuguese}`,
  ];
}
