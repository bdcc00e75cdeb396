/**
 * The Portuguese texts of a sweep's HTML report (see ./sweep-report.ts). Only quoted texts, such as logs and errors,
 * stay in English. The claims and the faults are in ../../report/portuguese.ts, because the page of a run has them too.
 * ../../report/translation.ts explains the placeholders. The first pattern that matches a text is used.
 */
import type { Translations } from '../../report/translation.ts';
import type { TrialStatus } from '../plan/progress.ts';

/** The label of each status, for one trial and for several trials. */
export const PORTUGUESE_STATUS_LABELS: Readonly<
  Record<TrialStatus, readonly [one: string, several: string]>
> = {
  passed: ['aprovado', 'aprovados'],
  failed: ['reprovado', 'reprovados'],
  accepted: ['aceito', 'aceitos'],
  suspected: ['suspeito', 'suspeitos'],
  'not reached': ['não alcançado', 'não alcançados'],
  inconclusive: ['inconclusivo', 'inconclusivos'],
  inapplicable: ['inaplicável', 'inaplicáveis'],
  unsupported: ['sem suporte', 'sem suporte'],
  'not run': ['não executado', 'não executados'],
};

export const PORTUGUESE_FINDING_LABELS = {
  new: ['novo', 'novos'],
  suspicion: ['não confirmado', 'não confirmados'],
} as const;

/** The labels after whose colon a line has something to copy, such as a command. */
export const PORTUGUESE_CODE_LABELS = {
  repeat: 'para repetir',
  test: 'teste',
  steps: 'passos',
  'try the first suspect': 'para testar o primeiro suspeito',
  'To continue, run': 'Para continuar, execute',
  'to accept it, add this to the findings of your --baseline':
    'para aceitá-lo, acrescente isto aos achados do seu --baseline',
} as const;

export const SWEEP_TRANSLATIONS: Translations = {
  ...Object.fromEntries(
    Object.entries(PORTUGUESE_CODE_LABELS).map(([english, portuguese]) => [
      `${english}: {code}`,
      `${portuguese}: {code}`,
    ]),
  ),

  // The headings and remarks of the page.
  message: 'mensagem',
  syscall: 'gravação em arquivo',
  service: 'serviço',
  link: 'conexão',
  'start-up': 'partida',
  race: 'corrida',
  'when {fault} [{point}]: {call}: {error}': 'quando {fault} [{point}]: {call}: {error}',
  '[private text]': '[texto privado]',
  '[private text: {kinds}]': '[texto privado: {kinds}]',
  'The lab has kept the project from reaching outside hosts. {advice}: {hosts}':
    'O laboratório impediu o projeto de alcançar hosts externos. {advice}: {hosts}',
  'Map or allow those that it needs under "outside" in the target file':
    'Mapeie ou permita os necessários em "outside" no arquivo do alvo',
  'Shard {shard}: {remark}': 'Parte {shard}: {remark}',
  'The results of shard {shard} are missing. Check that its job has ended.':
    'Faltam os resultados da parte {shard}. Verifique se o job dela terminou.',
  'Some trials have not run, because {reason}.': 'Alguns ensaios não foram executados, pois {reason}.',
  'the sweep stops at its first finding': 'a varredura para no primeiro achado',
  'the sweep was interrupted': 'a varredura foi interrompida',
  'they did not fit into the time limit': 'não couberam no limite de tempo',
  'the problems above have stopped them': 'os problemas acima os impediram',
  'To continue, pass the option {option}': 'Para continuar, passe a opção {option}',
  'Some results are from before --resume. If the project has changed, start a new sweep.':
    'Alguns resultados são anteriores ao --resume. Se o projeto mudou, comece uma nova varredura.',
  'The time was over before the project had been recorded. Raise --duration.':
    'O tempo acabou antes que o projeto fosse gravado. Aumente --duration.',
  'The project could not be recorded. The local report says why.':
    'Não foi possível gravar o projeto. O relatório local diz por quê.',
  'The project did not pass even without faults. Fix this before you sweep:':
    'O projeto foi reprovado mesmo sem falhas. Corrija isto antes da varredura:',
  'The sweep has stopped because of an error: {error}': 'A varredura parou por causa de um erro: {error}',
  'The sweep has given up, because its runs keep ending without a result: {error}':
    'A varredura desistiu, pois suas execuções continuam terminando sem resultado: {error}',
  'The clean-up has failed. Run the lab\'s command "clean" to remove this: {resource}':
    'A limpeza falhou. Execute o comando "clean" do laboratório para remover isto: {resource}',
  'The points that have passed could not be saved: {error}':
    'Não foi possível salvar os pontos aprovados: {error}',
  'The first start of {service} could not be recorded: {error}':
    'Não foi possível gravar a primeira partida de {service}: {error}',
  'the project has failed': 'o projeto foi reprovado',
  'Nothing could be decided when {fault}, and in {count} more trials. The reason: {error}':
    'Nada pôde ser decidido quando {fault}, e em mais {count} ensaios. O motivo: {error}',
  'Nothing could be decided when {fault}. The reason: {error}':
    'Nada pôde ser decidido quando {fault}. O motivo: {error}',
  'its runs have failed, but the failure could not be reproduced':
    'suas execuções foram reprovadas, mas o problema não pôde ser reproduzido',
  '[{point}] was not reached, even on a new project, so its faults had no effect. {advice}':
    '[{point}] não foi alcançado, nem em um projeto novo, e por isso suas falhas não tiveram efeito. {advice}',
  'Make the workload cause it more often, or accept that it stays untested with {option}, or under {place}':
    'Faça a carga causá-lo mais vezes, ou aceite que fique sem teste com {option}, ou em {place}',
  '"unreached:" in your --baseline': '"unreached:" no seu --baseline',
  'The accepted point [{point}] was not recorded. Check its spelling, or remove it.':
    'O ponto aceito [{point}] não foi gravado. Verifique a grafia, ou remova-o.',
  'This accepted finding no longer occurs, so remove it from the baseline: {entry}':
    'Este achado aceito não ocorre mais; remova-o da linha de base: {entry}',
  'This accepted finding names no fault point or no fault of this sweep, so check it in the baseline: {entry}':
    'Este achado aceito não cita nenhum ponto ou falha desta varredura; verifique-o na linha de base: {entry}',
  'This accepted finding was not tested, because its trials have not all been decided: {entry}':
    'Este achado aceito não foi testado, pois nem todos os seus ensaios foram decididos: {entry}',
  'No earlier sweep is remembered, so every fault point is new.':
    'Não há memória de varreduras anteriores, e por isso todo ponto de falha é novo.',
  'Covered: {tested} of {changed} new or changed fault points, and {run} of the {all} trials at other points, {order}.':
    'Cobertura: {tested} de {changed} pontos novos ou alterados, e {run} dos {all} ensaios em outros pontos, {order}.',
  'beginning with those that had waited longest': 'a começar pelos que esperavam havia mais tempo',
  'New or changed: [{point}]': 'Novo ou alterado: [{point}]',
  'New or changed, and not tested: [{point}]': 'Novo ou alterado, e não testado: [{point}]',
  'The lab saw no request from the workload. {advice}':
    'O laboratório não viu nenhuma requisição da carga. {advice}',
  'Check that the workload uses the address that the lab gives it, and not another running copy of the project.':
    'Verifique se a carga usa o endereço que o laboratório fornece, e não outra cópia do projeto.',
  'Warning: {warning}': 'Aviso: {warning}',
  '[{link}] repeats a failed request without a pause.':
    '[{link}] repete sem pausa uma requisição que falhou.',
  '[{link}] repeats a request sooner than the header Retry-After allows.':
    '[{link}] repete uma requisição antes do que o cabeçalho Retry-After permite.',
  '[{link}] repeats a failed request at least {count} times, and may have no limit.':
    '[{link}] repete ao menos {count} vezes uma requisição que falhou, e talvez não tenha limite.',
  '{symptom}. This fails no check, since {doubt}.': '{symptom}. Isto não reprova nada, pois {doubt}.',
  'no design can avoid that, because the sender could not know or record that the first one was accepted':
    'nenhum projeto o evita: o remetente não pôde saber ou registrar que o primeiro foi aceito',
  'the request may change nothing, or may be safe to repeat':
    'a requisição talvez não altere nada, ou possa ser repetida sem dano',
  'the repetitions have different values, and may be meant to occur':
    'as repetições têm valores diferentes, e podem ser intencionais',
  'the lab is not sure which request has caused each of them':
    'o laboratório não sabe ao certo qual requisição causou cada uma',
  'the server may have done so at a moment at which the lab could not see or attribute it':
    'o servidor pode tê-lo feito em um momento em que o laboratório não podia ver ou atribuir isso',
  'the request has caused unusual effects instead, which may make up for that':
    'a requisição causou efeitos incomuns em seu lugar, que talvez o compensem',
  'no fault was near that request, and the route may vary by itself':
    'nenhuma falha ocorreu perto dessa requisição, e a rota pode variar por si',
  'its response is a page or a redirection, which may report an error':
    'sua resposta é uma página ou um redirecionamento, que pode relatar um erro',
  'the work itself was done, and one statement may have recorded it for several requests':
    'o trabalho em si foi feito, e uma só instrução pode tê-lo registrado para várias requisições',
  'A run had too many requests and effects, so its later ones were not checked.':
    'Uma execução teve requisições e efeitos demais, e por isso os últimos não foram verificados.',
  'the repeated rows may be a log of attempts': 'as linhas repetidas podem ser um registro de tentativas',
  'the receiver of the messages may recognise the repetition':
    'o destinatário das mensagens pode reconhecer a repetição',
  'the data seems to be right': 'os dados parecem corretos',
  'the request has failed, and the rows that it has left may be harmless':
    'a requisição falhou, e as linhas que deixou podem ser inofensivas',

  // The headlines of findings.
  'Accepted: {headline}': 'Aceito: {headline}',
  'Not confirmed: {headline}': 'Não confirmado: {headline}',
  'Dismissed: {headline}': 'Descartado: {headline}',
  '{symptom}. The cause is not known.': '{symptom}. A causa não é conhecida.',
  'The check {check} did not pass in a run that had no result.':
    'A verificação {check} não passou em uma execução que ficou sem resultado.',
  'Stalled processing: items that {call} has stored are no longer processed':
    'Processamento parado: os itens que {call} gravou não são mais processados',
  'a call': 'uma chamada',
  'a service': 'um serviço',
  'the workload': 'a carga',
  'Crash: {node} exits': 'Queda: {node} para por erro',
  'No recovery: the project does not work again': 'Sem recuperação: o projeto não volta a funcionar',
  'No recovery: calls of {call} keep failing': 'Sem recuperação: as chamadas de {call} continuam falhando',
  'Hanging call: {call} never ends': 'Chamada travada: {call} nunca termina',
  'Lost item: an item that {call} had stored disappears':
    'Item perdido: um item que {call} gravou desaparece',
  'Duplicate item: {call} takes effect twice': 'Item em duplicidade: {call} tem efeito duas vezes',
  'Unprocessed item: an item that {call} had stored is never processed':
    'Item não processado: um item que {call} gravou nunca é processado',
  'Failed assertion: the command finds a wrong result':
    'Asserção violada: o comando encontra um resultado errado',
  'Slow call: a call takes longer than its limit': 'Chamada lenta: uma chamada excede seu limite de tempo',
  'Dropped call: an open call fails': 'Chamada interrompida: uma chamada em andamento falha',
  'Failed check: {check} does not hold': 'Verificação reprovada: {check} não se confirma',

  // The lines below a headline.
  'Reproduced in {failed} of {all} runs. When {fault} instead, 0 of {trials} trials fail.':
    'Reproduzido em {failed} de {all} execuções. Quando, em vez disso, {fault}, 0 de {trials} ensaios falham.',
  'Reproduced in {failed} of {all} runs.': 'Reproduzido em {failed} de {all} execuções.',
  'It happened once.': 'Aconteceu uma vez.',
  'It happened in {count} runs.': 'Aconteceu em {count} execuções.',
  'It happened again in {failed} of {all} runs.': 'Voltou a acontecer em {failed} de {all} execuções.',
  'The search ended before all runs that confirm this had taken place.':
    'A busca terminou antes de todas as execuções que confirmam isto.',
  'An attempt to reproduce it was inconclusive: {reason}':
    'Uma tentativa de reprodução foi inconclusiva: {reason}',
  'the run ended after {count} of {all} faults': 'a execução terminou após {count} de {all} falhas',
  'the run ended before its first fault': 'a execução terminou antes da primeira falha',
  'another failure ended the run': 'outro problema encerrou a execução',
  'the fault was not injected': 'a falha não foi injetada',
  'the project did not send this message, or make this call, while the fault was waiting':
    'o projeto não enviou esta mensagem, nem fez esta chamada, enquanto a falha esperava',
  'No fault has reproduced it in {count} runs on new projects.':
    'Nenhuma falha o reproduziu em {count} execuções em projetos novos.',
  'That is too little to tell a bug from the effect of a busy machine.':
    'Isso é pouco para distinguir um defeito do efeito de uma máquina ocupada.',
  'It was therefore chance, or the effect of a busy machine.':
    'Foi, portanto, acaso ou efeito de uma máquina ocupada.',
  'Each suspect has passed since, so the failure depends on chance or on several faults.':
    'Cada suspeito foi aprovado depois, e por isso o problema depende do acaso ou de várias falhas.',
  'Suspect: {fault}': 'Suspeita: {fault}',
  'There are {count} further suspects.': 'Há mais {count} suspeitos.',
  'The same happens when {fault}.': 'O mesmo acontece quando {fault}.',
  'The same happens in {count} more trials.': 'O mesmo acontece em mais {count} ensaios.',
  'This was seen outside any trial.': 'Isto foi visto fora dos ensaios.',
  'This was seen when {fault}.': 'Isto foi visto quando {fault}.',
  'This was seen in a run with {count} different faults.':
    'Isto foi visto em uma execução com {count} falhas diferentes.',
  'The baseline accepts this: {reason}': 'A linha de base aceita isto: {reason}',
  'Kinds of error: {kinds}.': 'Tipos de erro: {kinds}.',
  'The local report quotes the errors and the logs.': 'O relatório local cita os erros e os registros.',
  'No test was written, because no steps are known to cause this reliably with empty volumes.':
    'Nenhum teste foi escrito, pois não se conhecem passos que causem isto de modo confiável com volumes vazios.',
  'the test for this finding could not be written: {error}':
    'não foi possível escrever o teste deste achado: {error}',
  'item {id}, submitted {seconds} s into the run, {problem}: {evidence}':
    'o item {id}, enviado aos {seconds} s da execução, {problem}: {evidence}',
  'item {id}, submitted {seconds} s into the run, {problem}':
    'o item {id}, enviado aos {seconds} s da execução, {problem}',
  'was processed {count} times': 'foi processado {count} vezes',
  "appears {count} times in the result of the workload's list()":
    'aparece {count} vezes no resultado de list() da carga',
  "was accepted, but is missing from the result of the workload's list()":
    'foi aceito, mas falta no resultado de list() da carga',
  "was accepted, but neither it nor any later item appears in the result of the workload's list()":
    'foi aceito, mas nem ele nem os itens seguintes aparecem no resultado de list() da carga',
  'was accepted, but was never processed': 'foi aceito, mas nunca foi processado',
  '{node} exited unexpectedly with code {code}. Its log ends with: {log}':
    '{node} terminou inesperadamente com o código {code}. Seu registro termina com: {log}',
  '{node} was terminated by a signal that the lab did not send. Its log ends with: {log}':
    '{node} foi encerrado por um sinal que o laboratório não enviou. Seu registro termina com: {log}',
  '{request} caused "{effect}" {count} times, and at most {usual} without a fault':
    '{request} causou "{effect}" {count} vezes, e no máximo {usual} sem falha',
  '{request} still lacked {effects} when the lab had waited {seconds} s for a repair':
    'a {request} ainda faltava {effects} depois de o laboratório esperar {seconds} s por um reparo',
  '{service} was still waiting for the response to "{request}" after {seconds} s':
    '{service} ainda esperava a resposta a "{request}" após {seconds} s',
  'the second request overtook the first one before "{statement}", and the responses were {first} and {second}':
    'a segunda requisição ultrapassou a primeira antes de "{statement}", e as respostas foram {first} e {second}',
  'the requests ran in a row, and the responses were {first} and {second}':
    'as requisições correram em sequência, e as respostas foram {first} e {second}',
  'the requests ran at once, and the responses were {first} and {second}':
    'as requisições correram ao mesmo tempo, e as respostas foram {first} e {second}',
  '{count} of {all} copies succeeded at once': '{count} de {all} cópias tiveram sucesso ao mesmo tempo',
  'Add a unique constraint, or lock the row that the request checks first.':
    'Crie uma restrição de unicidade, ou bloqueie a linha que a requisição verifica antes.',
  'Put the condition into the update and check its row count, or lock the row when you read it.':
    'Ponha a condição na atualização e confira o número de linhas, ou bloqueie a linha ao lê-la.',
  'Let the server compute the value, or lock the row when you read it.':
    'Deixe o servidor calcular o valor, ou bloqueie a linha ao lê-la.',
  'Let both requests lock the row that they share, before they check it.':
    'Faça ambas as requisições bloquearem a linha que compartilham, antes de verificá-la.',
  'Claim the work with a conditional write before the call, or send an idempotency key.':
    'Reserve o trabalho com uma escrita condicional antes da chamada, ou envie uma chave de idempotência.',
  'Store the id of the event under a unique constraint, in the transaction that handles the event.':
    'Grave o id do evento sob uma restrição de unicidade, na transação que trata o evento.',
  'an assertion of the command failed: {error}': 'uma asserção do comando falhou: {error}',
  'After the fault had ended, {failed} of {all} calls failed with: {error}':
    'Após o fim da falha, {failed} de {all} chamadas falharam com: {error}',
  '{measurement}: this did not happen before the lab stopped waiting':
    '{measurement}: isto não aconteceu antes de o laboratório parar de esperar',
  'fault {id} healed → all nodes are ready and serve as before':
    'fim da falha {id} → todos os nós prontos e atendendo como antes',
  'After the fault, {node} logged: {line}': 'Após a falha, {node} registrou: {line}',
  'The request was like this: {request}': 'A requisição era assim: {request}',

  // What a sweep has not checked.
  '{faults}, which --only leaves out': '{faults}, que a opção --only exclui',
  'faults at single messages': 'falhas em mensagens isoladas',
  'faults at writes to files': 'falhas em gravações de arquivos',
  'faults of whole services': 'falhas de serviços inteiros',
  'half-open, read-only and refused connections': 'conexões semiabertas, somente para leitura e recusadas',
  'races between requests': 'corridas entre requisições',
  'races, because the project may call real hosts, where a copy of a request could take effect':
    'corridas, pois o projeto pode chamar hosts reais, onde a cópia de uma requisição poderia ter efeito',
  'races of [{request}], which is binary, above 8 KiB, or not HTTP/1':
    'corridas de [{request}], que é binária, maior que 8 KiB, ou não usa HTTP/1',
  'the two requests did not both succeed, or did not affect each other':
    'as duas requisições não tiveram ambas sucesso, ou não afetaram uma à outra',
  'faults during the start-up': 'falhas durante a partida',
  '{faults}, because the recording showed no place for them':
    '{faults}, pois a gravação não mostrou onde injetá-las',
  'faults during the start-up of {services}, which the sweep has not recorded yet':
    'falhas durante a partida de {services}, que a varredura ainda não gravou',
  'power loss, wrong clocks, slow or lossy networks, and several unrelated faults at once':
    'queda de energia, relógios errados, redes lentas ou com perdas, e várias falhas independentes ao mesmo tempo',
  '{kinds} data, which goes unnoticed unless {checks} look for it. {advice}':
    'dados {kinds}, que passam despercebidos a menos que {checks} os procurem. {advice}',
  lost: 'perdidos',
  duplicated: 'duplicados',
  'lost or duplicated': 'perdidos ou duplicados',
  'your own checks': 'suas próprias verificações',
  'your own assertions or checks': 'as suas próprias asserções ou verificações',
  'The lab itself compares only the kinds and counts of the rows, calls, mails and jobs of each request. {advice}':
    'O laboratório só compara, por si, tipos e quantidades de linhas, chamadas, e-mails e tarefas. {advice}',
  'To let the lab check all data, give a workload the functions submit and list':
    'Para que o laboratório verifique todos os dados, dê a uma carga as funções submit e list',
  'HTTP error responses, because the lab saw no HTTP request from one service to another':
    'respostas de erro HTTP, pois o laboratório não viu nenhuma requisição HTTP de um serviço a outro',
  '{count} trials that belong to other shards': '{count} ensaios que pertencem a outras partes',
  '{count} trials at other links and services than the selected ones':
    '{count} ensaios em conexões e serviços que não foram selecionados',
  'one trial ({variants}), because {reason}': 'um ensaio ({variants}), pois {reason}',
  '{count} trials ({variants}), because {reason}': '{count} ensaios ({variants}), pois {reason}',
  'the client did not open a new connection at once': 'o cliente não abriu uma nova conexão de imediato',
  'no write used a connection that was already open': 'nenhuma escrita usou uma conexão já aberta',
  'the request did not occur again after the first fault':
    'a requisição não voltou a ocorrer após a primeira falha',
  '[{point}], which was not reached, as you have accepted':
    '[{point}], que não foi alcançado, como você aceitou',
  '[{point}], which the project sent during the recording, but not during its trials':
    '[{point}], que o projeto enviou durante a gravação, mas não durante os ensaios',
  '{count} further messages and writes during the start of {service}':
    'mais {count} mensagens e gravações durante a partida de {service}',
  '{count} types of message that are known only by their size, and were rare':
    '{count} tipos de mensagem conhecidos só pelo tamanho, e que foram raros',
  'no new connection sent this message again': 'nenhuma nova conexão voltou a enviar esta mensagem',
  '{count} kinds of write of {node} to files whose names keep changing':
    '{count} tipos de gravação de {node} em arquivos cujos nomes sempre mudam',
  'the later messages on [{link}], which carried none after the first calls':
    'as mensagens posteriores em [{link}], que não teve nenhuma após as primeiras chamadas',
  'the effects [{effect}], which the lab cannot attribute to a request':
    'os efeitos [{effect}], que o laboratório não consegue atribuir a uma requisição',
  'the effects of [{route}], which vary too much even without a fault':
    'os efeitos de [{route}], que variam demais mesmo sem falha',
  'the service {name} itself, because it is a mock': 'o próprio serviço {name}, pois é um mock',
  'the system calls of {node}, which could not be traced: {error}':
    'as chamadas de sistema de {node}, que não puderam ser rastreadas: {error}',
  'errors of the server and repeated writes on [{link}], whose traffic is {traffic}. {remark}':
    'erros do servidor e escritas repetidas em [{link}], cujo tráfego é {traffic}. {remark}',
  'encrypted or in a protocol that the lab does not know':
    'cifrado ou de um protocolo que o laboratório não conhece',
  'Its messages are identified only by their first words or their size':
    'Suas mensagens são identificadas só pelas primeiras palavras ou pelo tamanho',
  'the traffic inside TLS on [{link}], because {reason}':
    'o tráfego dentro do TLS em [{link}], pois {reason}',
  'the server asks for a client certificate': 'o servidor pede um certificado do cliente',
  "the server refuses the lab's handshake": 'o servidor recusa a negociação do laboratório',
  'the lab does not know the protocol inside': 'o laboratório não conhece o protocolo interno',
  "the client refuses the lab's certificate": 'o cliente recusa o certificado do laboratório',
  "the client closes the connection when it sees the lab's certificate":
    'o cliente fecha a conexão ao ver o certificado do laboratório',
  'the client uses a certificate of its own': 'o cliente usa um certificado próprio',
  "the client ties its login to the server's certificate":
    'o cliente vincula seu login ao certificado do servidor',
  'the project did not work with the certificates of the lab':
    'o projeto não funcionou com os certificados do laboratório',
  'the calls to {host}, because a fault could repeat an unsafe request at that real host. {advice}':
    'as chamadas a {host}, pois uma falha poderia repetir uma requisição insegura nesse host real. {advice}',
  'Faults elsewhere can still make a service repeat its work, so prefer a mock':
    'Falhas em outros pontos ainda podem fazer um serviço repetir seu trabalho, então prefira um mock',
  'all other faults, because the project could not be recorded':
    'todas as outras falhas, pois não foi possível gravar o projeto',

  // The sentences that contain faults. They match almost any text, so they come after the others.
  '{symptom} when {faults}.': '{symptom} quando {faults}.',
  'Race: {symptom}': 'Corrida: {symptom}',
  'Repeated webhook: {symptom}': 'Webhook repetido: {symptom}',
  'Lost update: two of {request} compute "{effect}" from the same read':
    'Atualização perdida: duas de {request} calculam "{effect}" a partir da mesma leitura',
  '{symptom} if it is overtaken before "{statement}"': '{symptom} se for ultrapassada antes de "{statement}"',
  '{request} succeeds more often at once than in a row':
    '{request} tem mais sucessos ao mesmo tempo que em sequência',
  '{request} succeeds twice, and only once in a row':
    '{request} tem sucesso duas vezes, e só uma em sequência',
  '{first} and {second} both succeed, which no order of them allows':
    '{first} e {second} têm ambas sucesso, o que nenhuma ordem entre elas permite',
  '{first} and {second} both succeed, but without "{effect}"':
    '{first} e {second} têm ambas sucesso, mas sem "{effect}"',
  '{request} gets no response': '{request} fica sem resposta',
  '{request} keeps the rows of both copies from "{effect}"':
    '{request} mantém as linhas de ambas as cópias de "{effect}"',
  '{first} and {second} both succeed, but "{effect}" misses the other\'s work':
    '{first} e {second} têm ambas sucesso, mas "{effect}" ignora o trabalho da outra',
  '{request} responds with 500': '{request} responde com 500',
  'Duplicate row: {symptom}': 'Linha em duplicidade: {symptom}',
  'Duplicate change: {symptom}': 'Alteração em duplicidade: {symptom}',
  'Duplicate call: {symptom}': 'Chamada em duplicidade: {symptom}',
  'Duplicate mail: {symptom}': 'E-mail em duplicidade: {symptom}',
  'Accepted without a record: {symptom}': 'Aceito sem registro: {symptom}',
  'False success: {symptom}': 'Falso sucesso: {symptom}',
  'Dropped work: {symptom}': 'Trabalho abandonado: {symptom}',
  'No timeout: {service} keeps waiting for {other}':
    'Sem limite de tempo: {service} continua esperando por {other}',
  '{request} makes {service} accept "{effect}" more than once':
    '{request} faz {service} aceitar "{effect}" mais de uma vez',
  '{request} makes {service} accept "{effect}", but commits none of its rows':
    '{request} faz {service} aceitar "{effect}", mas não grava nenhuma de suas linhas',
  '{request} succeeds without its usual effects': '{request} tem sucesso sem seus efeitos habituais',
  '{request} commits, but {service} never finishes the work':
    '{request} grava, mas {service} nunca conclui o trabalho',
  '{first} beside {second}': '{first} junto com {second}',
};
