/**
 * The Portuguese translations of the texts that any HTML report may show, keyed by their English text. A placeholder
 * such as `{name}` stands for a part that varies. Each target (system under test) supplies the translations of its own
 * texts. See translation.ts for how a text is looked up.
 */
export const PORTUGUESE_TRANSLATIONS: Readonly<Record<string, string>> = {
  // The claims that the built-in checkers evaluate.
  'no step exceeds its hard time limit': 'nenhuma etapa excede seu limite máximo de tempo',
  'no node crashes': 'nenhum nó para por erro próprio',
  'no acknowledged write is lost': 'nenhuma escrita confirmada se perde',
  'no node shows an older value after a newer one': 'nenhum nó mostra um valor antigo depois de um mais novo',
  'the accounts add up to the same sum in every read on every node':
    'as contas têm a mesma soma em toda leitura em todos os nós',
  'no read misses a write that was acknowledged before it':
    'nenhuma leitura ignora uma escrita confirmada antes dela',
  'reads and writes of each key are linearizable': 'as leituras e escritas de cada chave são linearizáveis',
  'transfers and reads of all balances are linearizable':
    'as transferências e as leituras de todos os saldos são linearizáveis',
  'all nodes end with the same data': 'todos os nós terminam com os mesmos dados',
  'nothing that was accepted is lost': 'nada do que foi aceito se perde',
  'nothing takes effect twice': 'nada tem efeito duas vezes',
  'everything that was accepted is processed in the end': 'tudo o que foi aceito é processado no final',
  'the calls need the services that had faults': 'as chamadas precisam dos serviços que sofreram falhas',
  'no assertion of the command fails': 'nenhuma asserção do comando falha',
  'no request causes an effect more often than without a fault':
    'nenhuma requisição causa um efeito mais vezes do que sem falha',
  'no other party accepts a request that commits nothing':
    'nenhum terceiro aceita uma requisição que não grava nada',
  'each request that succeeds or commits has its usual effects':
    'toda requisição que tem sucesso ou grava tem seus efeitos habituais',
  'no service waits for a response without a timeout':
    'nenhum serviço espera uma resposta sem limite de tempo',
  'requests that overlap do what they would do in a row':
    'requisições simultâneas fazem o que fariam em sequência',
  'every call ends': 'toda chamada termina',
  'no call that began before a graceful stop fails':
    'nenhuma chamada iniciada antes de uma parada ordenada falha',
  'no call takes longer than its limit': 'nenhuma chamada excede seu limite de tempo',
  '99 % of the calls end in time': '99 % das chamadas terminam a tempo',
  'the share of errors stays within its limit': 'a proporção de erros fica dentro do limite',
  'no outage is longer than its budget': 'nenhuma interrupção excede sua meta',
  'after each fault, all nodes serve as before in time':
    'após cada falha, todos os nós voltam a atender a tempo',

  // The texts in the summary tables of a gate (a set of scenarios that must all pass).
  pass: 'aprovado',
  FAIL: 'REPROVADO',
  inconclusive: 'inconclusivo',
  skipped: 'pulado',
  'lab error': 'erro do laboratório',
  interrupted: 'interrompido',
  containers: 'contêineres',
  processes: 'processos',
  'simulated nodes': 'nós simulados',
  '{passed} of {all} scenarios passed on {nodes} {backend}, seed {seed}, in {seconds} s':
    '{passed} de {all} cenários aprovados em {nodes} {backend}, semente {seed}, em {seconds} s',
  '{started} of {all} scenarios ran on {nodes} {backend}, seed {seed}, in {seconds} s; checks: {counts}':
    '{started} de {all} cenários executados em {nodes} {backend}, semente {seed}, em {seconds} s; ' +
    'verificações: {counts}',
  '{passed} passed, {failed} failed, {open} undecided':
    '{passed} confirmadas, {failed} violadas, {open} indefinidas',
  'not implicated': 'não implicado',
  'quick gate only': 'somente a bateria rápida',
  'partial: skipped {names}': 'parcial: sem executar {names}',
  'in CI, a skipped scenario prevents a pass unless you add --allow-skip NAME: {names}':
    'em CI, um cenário pulado impede a aprovação, a menos que se use --allow-skip NOME: {names}',
  'repeated once: {names}': 'repetido uma vez: {names}',
  '{name}, first attempt': '{name}, primeira tentativa',
  'What happened in each scenario': 'O que aconteceu em cada cenário',
  'Each name leads to the timeline of the scenario. Each time is the slowest of its kind.':
    'Cada nome leva à linha do tempo do cenário. Cada tempo é o pior de seu tipo.',
  faults: 'falhas',
  measured: 'medido',
  'longest wait of a client': 'maior espera de um cliente',
  'Results by scenario': 'Resultados por cenário',
  '✓ passed, ◐ passed but only partly checked, ✕ failed, ? undecided, ! known failure, · not tested, ↑ see run':
    '✓ confirmada, ◐ verificada só em parte, ✕ violada, ? indefinida, ! violada como previsto, · não testada, ' +
    '↑ veja a execução',
  all: 'todos',
  'runs these scenarios in sequence on one cluster: {names}':
    'executa estes cenários em sequência em um cluster: {names}',
  'Not covered': 'Sem cobertura',
  'no scenario produced a result for this property':
    'nenhum cenário produziu um resultado para esta propriedade',
  'no scenario that ran here checks this': 'nenhum cenário executado aqui verifica isto',
  'checked, but in a set-up in which the result says nothing about this promise':
    'verificada, mas em uma configuração em que o resultado nada diz sobre esta promessa',
  'not checked': 'não verificada',
  'not run': 'não executados',
  Exceptions: 'Exceções',
  'listed as a known failure, so this check must fail here': 'sabidamente violada aqui, e deve ser violada',
  'Why runs did not pass': 'Por que execuções não foram aprovadas',
  'Measured times and budgets': 'Tempos medidos e metas',
  scenario: 'cenário',
  verdict: 'veredito',
  took: 'levou',
  checker: 'verificador',
  what: 'o quê',
  why: 'por quê',
  median: 'mediana',
  slowest: 'pior',
  budget: 'meta',
  'no budget': 'sem meta',
  met: 'cumprida',
  limit: 'limite',
  never: 'nunca',
  'longest time without a successful write or probe': 'maior intervalo sem escrita ou sonda bem-sucedida',
  'fault {id} healed → all nodes are ready and serve as before':
    'falha {id} desfeita → todos os nós prontos e atendendo como antes',

  // The labels of faults, call outcomes and events on the timeline of a run.
  partition: 'partição',
  'packet loss': 'perda de pacotes',
  latency: 'latência',
  'link: {effect}': 'enlace: {effect}',
  'no name resolution': 'sem resolução de nomes',
  killed: 'derrubado',
  stopped: 'parado',
  crash: 'queda do processo',
  frozen: 'congelado',
  restart: 'reinício',
  'restart at another address': 'reinício em outro endereço',
  'damaged store': 'armazenamento danificado',
  'half-open connections': 'conexões semiabertas',
  'disturbed start-up': 'partida perturbada',
  'system call': 'chamada de sistema',
  'power loss': 'queda de energia',
  'state destroyed': 'estado destruído',
  backup: 'cópia de segurança',
  'old state restored': 'estado antigo restaurado',
  scaling: 'mudança de escala',
  upgrade: 'atualização',
  'new cluster key': 'nova chave do cluster',
  'lying member': 'membro que mente',
  'wrong clock': 'relógio errado',
  'disk full': 'disco cheio',
  'busy processors': 'processadores ocupados',
  succeeded: 'bem-sucedida',
  'outcome unknown': 'resultado desconhecido',
  'refused or no response': 'recusada ou sem resposta',
  steady: 'estável',
  healed: 'falha desfeita',
  recovered: 'recuperado',
  converged: 'convergiu',
  crashed: 'parou por erro',
  'timeout: {what}': 'tempo esgotado: {what}',

  // The sentences on the page of a run.
  'This run tests the claims under these conditions: {faults}.':
    'Esta execução testa as afirmações nestas condições: {faults}.',
  'no fault is injected': 'nenhuma falha é injetada',
  'the claim "{claim}" {outcome}: {detail}': 'a afirmação "{claim}" {outcome}: {detail}',
  'was violated': 'foi violada',
  'could not be checked': 'não pôde ser verificada',
  '{count} of {all} submitted items {problem}. {advice}':
    '{count} de {all} itens enviados {problem}. {advice}',
  'took effect more than once': 'tiveram efeito mais de uma vez',
  'Look for a retry or a redelivery that is not idempotent':
    'Procure uma nova tentativa ou uma reentrega que não seja idempotente',
  'checked all {count} accepted items': 'todos os {count} itens aceitos foram verificados',
  'checked {count} calls': '{count} chamadas verificadas',
  '{count} of {all} measured times were within the limit':
    '{count} de {all} tempos medidos ficaram dentro do limite',
  '{count} requests were compared with their usual effects':
    '{count} requisições foram comparadas com seus efeitos habituais',
  'no service has waited for {seconds} s': 'nenhum serviço esperou por {seconds} s',
  'the command failed {count} of {all} times': 'o comando falhou {count} de {all} vezes',
  'requests overlapped in {count} rounds': 'as requisições se sobrepuseram em {count} rodadas',
  'every step finished in time': 'todas as etapas terminaram a tempo',
  'no {subject} exited unexpectedly': 'nenhum {subject} parou inesperadamente',
  'a {subject} exited unexpectedly': 'um {subject} parou inesperadamente',
  node: 'nó',
  'a sweep injects faults only into traffic that it has recorded':
    'uma varredura só injeta falhas no tráfego que gravou',
  'a sweep also kills services that have no replica': 'uma varredura também derruba serviços sem réplica',
  'this run measures how long the calls take': 'esta execução mede quanto as chamadas demoram',
  'fault {id}, {kind}: {phase}': 'falha {id}, {kind}: {phase}',
  'in effect': 'em vigor',
  gone: 'desfeita',
  "the fault hit the target's own traffic {count} times":
    'a falha atingiu o tráfego do próprio alvo {count} vezes',
  '{node}: the firewall rules are loaded and unchanged':
    '{node}: as regras de firewall estão carregadas e inalteradas',
  'the firewall rules have been removed from every node':
    'as regras de firewall foram removidas de todos os nós',
  '{node}: its processes are stopped': '{node}: seus processos estão suspensos',
  '{node}: its processes are gone': '{node}: seus processos terminaram',
  '{node} is running again': '{node} voltou a executar',
  '{request} races with {other}': '{request} concorre com {other}',
  'copies of itself': 'cópias de si mesma',
  'no request is copied any more': 'nenhuma requisição é mais copiada',

  // The faults that a sweep tries.
  'the response is lost': 'a resposta se perde',
  'the request is sent twice': 'a requisição é enviada duas vezes',
  'the two requests overlap': 'as duas requisições se sobrepõem',
  'the request is sent {count} times at once': 'a requisição é enviada {count} vezes ao mesmo tempo',
  'the request is lost': 'a requisição se perde',
  'up to three requests in a row get the response 503':
    'até três requisições seguidas recebem a resposta 503',
  'the connection closes after the response': 'a conexão se fecha após a resposta',
  'the request and the first reconnection are lost': 'a requisição e a primeira reconexão se perdem',
  'the server handles the request, but the response is 500':
    'o servidor atende a requisição, mas responde 500',
  'the response is 429': 'a resposta é 429',
  'the response is 401': 'a resposta é 401',
  'only half of the response arrives': 'só metade da resposta chega',
  'no response comes for {seconds} s': 'nenhuma resposta chega por {seconds} s',
  'the message is delivered again while it is being handled':
    'a mensagem é entregue de novo enquanto é tratada',
  'the response stalls': 'a resposta fica retida',
  'the response takes {seconds} s, unless the caller gives up first':
    'a resposta demora {seconds} s, a menos que quem chamou desista antes',
  'the server stays read-only on the open connections, while new connections can write':
    'o servidor fica somente para leitura nas conexões abertas, enquanto as novas podem escrever',
  'the service starts behind a proxy, is paused briefly, and has its system calls traced':
    'o serviço parte atrás de um proxy, é pausado brevemente, e tem suas chamadas de sistema rastreadas',
  'the server cancels the statement': 'o servidor cancela a instrução',
  'the statement fails with a deadlock': 'a instrução falha com um deadlock',
  'the commit fails with a serialization failure': 'o commit falha com um erro de serialização',
  'up to three writes in a row find the server read-only':
    'até três escritas seguidas encontram o servidor somente para leitura',
  'up to three requests in a row find the server still loading':
    'até três requisições seguidas encontram o servidor ainda carregando',
  'up to three connections in a row are refused as too many':
    'até três conexões seguidas são recusadas por excesso',
  'the open connections are closed': 'as conexões abertas são fechadas',
  'every connection is closed without a response, for {seconds} s':
    'toda conexão é fechada sem resposta, por {seconds} s',
  'the open connections go silent for ever, while new connections work':
    'as conexões abertas emudecem para sempre, enquanto as novas funcionam',
  'the service is killed during the system call': 'o serviço é derrubado durante a chamada de sistema',
  'the system call fails with {code}': 'a chamada de sistema falha com {code}',
  'the service is killed': 'o serviço é derrubado',
  'the service is stopped gracefully': 'o serviço é parado de forma ordenada',
  'the service is down for {seconds} s': 'o serviço fica fora do ar por {seconds} s',
  'the service is frozen for {seconds} s': 'o serviço fica congelado por {seconds} s',
  'the service restarts at another IP address': 'o serviço reinicia em outro endereço IP',
  'a dependency is down for the first {seconds} s of the start':
    'uma dependência fica fora do ar nos primeiros {seconds} s da partida',
  'a response is lost during the start': 'uma resposta se perde durante a partida',
  'a request gets the response 503 during the start':
    'uma requisição recebe a resposta 503 durante a partida',
  'the service is killed during a system call of its first start':
    'o serviço é derrubado durante uma chamada de sistema da sua primeira partida',

  // The sentences that contain faults. They match almost any text, so they come after the others.
  '{faults}, after {count} other faults': '{faults}, após {count} outras falhas',
  '{fault} [{point}], and then {faults}': '{fault} [{point}], e depois {faults}',
  '{fault} [{point}], {count} times in a row': '{fault} [{point}], {count} vezes seguidas',
  '{fault} [{point}]': '{fault} [{point}]',
};
