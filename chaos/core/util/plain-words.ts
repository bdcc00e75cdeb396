/**
 * Lists the words that reveal nothing: the common vocabulary of routes, protocols and settings, in English and
 * Portuguese. The lab cannot tell a name from a value by its looks, so it shows a word of unknown origin only if the
 * word is in this list. A missing word costs some readability, and never a secret.
 *
 * The list must not have names of people or places. Adding a word changes the names of fault points that contain it.
 */

const PROTOCOL_WORDS = `
  ack amqp append auth basic begin bind bulk bye cas channel client close cluster command commit conn connect
  consume copy data declare decr del deliver delete describe discard drop echo ehlo end eval evalsha exchange exec
  execute expire fetch find flush from get getmore goodbye graphql grpc head hello helo http https imap incr info
  insert into ismaster kafka ldap list listen login logout mail mqtt msg multi nack nats noop notify options patch
  ping pong pop post prepare prepend pub publish push put query queue quit rcpt release replace reply rollback rpc
  rset sasl scan scram select set setinfo setname sha show smtp sql ssl starttls stat sub subscribe tcp tls touch
  udp unsub unsubscribe update upsert values websocket where ws`;

const SETTING_WORDS = `
  all allow alpha always amd apache apk appendonlydir arm async atomic auto bash beta bin both busy central cjs
  compose console crit critical css csv db debian debug default deny dev development disable django docker dumb east
  elasticsearch enable etcd everysec example false fast fatal flask full gevent gunicorn gzip haproxy high html ini
  java javascript jpg js json latest lax lib linux local localhost low main majority mariadb master max md medium
  memcached memory min minio mjs mode mongo mongodb mysql never nginx no node noeviction none normal north notice npm
  null off on once optional paper pdf php plain png postgres postgresql prefer primary prod production py python
  quorum rabbitmq rails rb redis relaxed remote replica require root ruby runner safe secondary serializable sh silent
  simple slow south sqlite stable stage staging standard standby stderr stdout strict sync synchronous test toml trace
  true trust ts txt ubuntu unknown utc utf valkey verbose warn warning west www xml xterm yaml yes yml`;

const GENERAL_WORDS = `
  about accept access account acquire action activate active activity add address adjust admin agent aggregate alert
  alias alive allocate amount analytics and announce answer api app application apply appointment approval approve
  archive article assert assertion asset assign assignee attachment attempt auction audit authenticate author
  authorization authorize availability available avatar back backend backup badge balance ban bank banner base basket
  batch bid bill blob block blog board body book bookmark bot box branch brand broadcast broker browse bucket budget
  build bundle buy by cache calculate calendar call callback campaign cancel capture card carrier cart case cash catalog
  catalogue category certificate change charge chart chat check checkout choice chunk city claim class clean clear
  click clock code collect collection comment company compare complete compute config configuration confirm
  connection consent contact container content context contract control conversation convert count counter country
  coupon course create credit cron currency current cursor customer daily dashboard database date day deadline deal
  debit decline delay delivery demo deploy deployment deposit detail device diff digest directory discount discovery
  dispatch dispute doc document domain done download draft driver due dump edit email employee empty endpoint engine
  enqueue enroll entity entry environment error estimate event exit expect expense export extend external fail
  failure favorite feature fee feed feedback field file filter final finish first flag flight flow folder follow for
  forgot form format forward fraud friend front frontend fulfil fulfill fulfillment function fund game gateway
  generate geocode gift goal grant graph group guest handle handshake health healthcheck healthz heartbeat help
  history hit hold home hook host hotel hour hub icon id idempotency identity image import in inbox incident
  increment index ingest init input inspect install instance integration intent internal introspect inventory
  invitation invite invoice issue item job join journal jwks keep key kind known kv label language last late launch lead
  leader lease leave ledger lesson level library license like limit line link live livez load loan locale location
  lock log lookup lost machine mailer maintenance manage manifest map mark market match me media meeting member
  membership menu merchant merge message meta metadata meter method metric migrate migration milestone mismatch mock
  model module monitor month move name namespace network new news newsletter next note notification number oauth object
  of offer offset ok old open openid operation option order org organization origin out outbox output overview owner
  package page panel parcel parse part partition partner password path pause pay payer payment payout peer pending
  permission person photo pick pipeline place plan platform play player plugin point policy poll pool port portal
  position preference presence preview price print priority probe process product profile progress project promotion
  proof property provider proxy public pull purchase purge quantity question quota quote range rank rate raw read
  readiness ready readyz realm receipt receive recent recipe recipient recommendation reconcile reconnect record
  recover recovery redeem redirect reference refresh refund refuse region register registration registry reindex
  reject relay reload reminder remove render renew repo report repository request resend reservation reserve reset
  resize resolve resource response rest restart restore result resume retry return reverse review revision revoke
  reward ride risk role room route row rule run sale sample save schedule schema scope score script search seat
  section segment self sell send sensor sequence series serve server service session setting settle settlement setup
  shard share shift ship shipment shop sign signal signature signin signup site size sku slot sms snapshot sort
  source space spec split start state statement static statistic status step stock stop storage store story stream
  student subject submission submit subscription suggest summary supplier support survey swap system table tag take
  target task tax team telemetry template tenant term text the thing thread thumbnail tick ticket time timeline
  timeout timer title to today todo token tool top topic total track trade transaction transfer transform translate
  translation tree trial trigger trip type undecided unit unlock up upgrade upload url usage use user userinfo valid
  validate value variable variant vehicle vendor verification verify version video view visit void volume vote
  voucher wait wallet warehouse watch weather web webhook week well widget wiki wishlist with withdraw withdrawal
  work workflow workspace write year zone`;

const PORTUGUESE_WORDS = `
  agenda agendamento arquivo assinatura atualizar autorizar boleto busca buscar cadastro cancelar carrinho cartao
  carteira catalogo categoria chave cliente cobranca cobrar compra confirmar consulta consultar conta contrato
  cotacao criar cupom de devolucao documento empresa endereco entrar entrega enviar envio estoque estorno evento
  extrato fatura fila frete itens lancamento listar loja mensagem mensagens nota notificacao notificacoes pagamento
  pagar pedido perfil pix plano preco produto recibo relatorio reserva sair saldo saque saude senha servico sessao
  tarefa transacao transacoes transferencia usuario venda`;

const PLAIN_WORDS = new Set(
  [PROTOCOL_WORDS, SETTING_WORDS, GENERAL_WORDS, PORTUGUESE_WORDS].join(' ').trim().split(/\s+/),
);

/** The endings of inflected words, each with the ending of the word in the list. */
const INFLECTIONS = [
  [/e?s$/, ''],
  [/s$/, ''],
  [/ies$/, 'y'],
  [/(ed|er|ers|ing|ings)$/, ''],
  [/(ed|er|ers|ing|ings)$/, 'e'],
  [/(.)\1(ed|er|ers|ing|ings)$/, '$1'],
] as const;

/** A longer chain of words could be a passphrase. */
const MAX_WORDS_IN_NAME = 3;

/** The path of a file may already have a `*` in place of each number. */
const MAIL_ADDRESS_IN_PATH = /[\w.+*-]+@[\w*-]+\.[\w.*-]+/g;
const LONG_NAME_IN_PATH = /[\w*-]{12,}/g;
const LONG_WORD_IN_PATH = /[A-Za-z]{12,}/g;

/** What stands for each character of a text that the lab does not show. */
export const MASK_CHARACTER = '•';

/** Returns whether the text is one word of the list, in any case or inflection, or a version such as `v2`. */
export function isPlainWord(text: string): boolean {
  const word = text.toLowerCase();
  if (PLAIN_WORDS.has(word) || /^v\d{1,2}$/.test(word)) return true;
  return INFLECTIONS.some(([ending, stemEnding]) => PLAIN_WORDS.has(word.replace(ending, stemEnding)));
}

/** Returns whether the text consists of a few plain words, such as `payment_intents`, `getUser` or `index.php`. */
export function isPlainName(text: string): boolean {
  const words = text.split(/[_.:$-]|(?<=[a-z])(?=[A-Z])/).filter((word) => word !== '');
  return words.length <= MAX_WORDS_IN_NAME && words.every(isPlainWord);
}

/** Returns a text of the same length that shows none of the characters. */
export function mask(text: string): string {
  return MASK_CHARACTER.repeat(text.length);
}

/** Masks each segment of a path that is neither a plain name nor a `*`, as in `POST /hooks/••••••••`. */
export function maskRoute(route: string): string {
  return route.replaceAll(/(?<=\/)[^/]+/g, (segment) =>
    segment === '*' || isPlainName(segment) ? segment : mask(segment),
  );
}

/** Puts a `*` in place of each mail address in a file's path, and of each word that may be a token or an id. */
export function hideValuesInPath(file: string): string {
  return file
    .replaceAll(MAIL_ADDRESS_IN_PATH, '*')
    .replaceAll(LONG_NAME_IN_PATH, (name) => (/\d[a-z]/i.test(name) ? '*' : name))
    .replaceAll(LONG_WORD_IN_PATH, (word) => (isPlainName(word) ? word : '*'));
}
