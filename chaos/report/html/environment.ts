/**
 * Renders the section of an HTML report that describes where a run took place: the source code, the machine and the
 * container images. For a single run, the section also shows the number of calls and the result of the clean-up.
 */
import type { Environment, RunResults } from '../../core/run/results.ts';
import { html } from './markup.ts';
import type { Markup } from './markup.ts';
import { renderBilingual } from './bilingual-text.ts';

const BYTES_PER_GIB = 2 ** 30;

export function renderEnvironment({ environment, cleanUp, calls }: RunResults): Markup {
  // As in Jepsen, `info` is the outcome of a call that may or may not have taken effect.
  const callCounts = renderBilingual(
    `${calls.ok} succeeded, ${calls.fail} failed, ${calls.info} with unknown outcome`,
    `${calls.ok} bem-sucedidas, ${calls.fail} malsucedidas, ${calls.info} de resultado desconhecido`,
  );
  const callsFact = renderFact(renderBilingual('client calls', 'chamadas de clientes'), callCounts);
  const cleanUpFact = renderFact(renderBilingual('clean-up', 'limpeza'), renderCleanUpResult(cleanUp));

  return html`<section>
    <h2>${renderBilingual('Environment', 'Ambiente')}</h2>
    <dl class="facts">${renderEnvironmentFacts(environment)} ${callsFact} ${cleanUpFact}</dl>
  </section>`;
}

/** Renders the description of an environment as terms and values, which the caller puts in a `<dl class="facts">`. */
export function renderEnvironmentFacts(environment: Environment): Markup {
  const { engine, images } = environment;
  const sourceFact = renderFact(renderBilingual('source', 'código-fonte'), renderSourceVersion(environment));
  const machineFact = renderFact(renderBilingual('machine', 'máquina'), renderMachine(environment));
  const kernelFact = renderFact(html`kernel`, environment.kernel);
  const nodeJsFact = renderFact(html`Node.js`, environment.node);
  const containerEngineFact = engine === null ? null : renderFact(renderBilingual('engine', 'motor'), engine);
  const imageFacts = images.map(({ name, id }) => renderFact(html`${name}`, html`<code>${id}</code>`));

  return html`${sourceFact} ${machineFact} ${kernelFact} ${nodeJsFact} ${containerEngineFact} ${imageFacts}`;
}

function renderCleanUpResult({ leftovers, removed: removedCount }: RunResults['cleanUp']): Markup {
  if (leftovers.length > 0) return html`${leftovers.map((resource) => html`${resource} `)}`;
  return renderBilingual(
    `${removedCount} removed, nothing left behind`,
    `${removedCount} removidos, nada restou`,
  );
}

/** Renders the git commit that was tested, with a remark if the checkout had uncommitted changes. */
export function renderSourceVersion({ commit, dirty: isDirty }: Environment): Markup {
  if (commit === null) return renderBilingual('no git checkout', 'sem repositório git');

  const remark = isDirty
    ? html`(${renderBilingual('with uncommitted changes', 'com alterações não confirmadas')})`
    : null;
  return html`<code>${commit}</code> ${remark}`;
}

export function renderMachine({ cpu, cores, memoryBytes, platform }: Environment): Markup {
  const memoryGib = (memoryBytes / BYTES_PER_GIB).toFixed(1);
  return html`${cpu}, ${cores} ${renderBilingual('cores', 'núcleos')}, ${memoryGib} GiB, ${platform}`;
}

export function renderFact(term: Markup, value: string | Markup): Markup {
  return html`<dt>${term}</dt>
    <dd>${value}</dd>`;
}
