/** A form on the demo's page in which the visitor chooses a node of the cluster, and writes a key and a value to it. */
import { useState } from 'preact/hooks';
import type { Command } from '../room/commands.ts';
import { useCommandState } from './command-button.tsx';
import { usePage } from './page-context.ts';

const MAX_KEY_LENGTH = 200;
const MAX_VALUE_LENGTH = 1000;

interface WriteFormProps {
  readonly nodeNames: readonly string[];
  readonly close: () => void;
}

export function WriteForm({ nodeNames, close }: WriteFormProps) {
  const { texts, sendCommandAndWait, selectedNode } = usePage();
  const [node, setNode] = useState(selectedNode ?? nodeNames[0] ?? '');
  const [key, setKey] = useState(texts.exampleKey);
  const [value, setValue] = useState('');

  // The submit button has the same label as the button that opens this form, but without the ellipsis.
  const submitLabel = texts.writeButton.replace(' …', '');

  const command: Command = { do: 'write', node, key, value };
  const { isRunning, isBlocked } = useCommandState(command);

  // The browser's own check of required fields would complain in the browser's language, and not in the page's.
  const isComplete = key !== '' && value !== '';

  const handleSubmit = (event: Event): void => {
    event.preventDefault();
    void sendCommandAndWait(command).then((failure) => failure === null && close());
  };

  return (
    <form class="form write-form" onSubmit={handleSubmit}>
      <label>
        {texts.node}
        <select value={node} onChange={(event) => setNode(event.currentTarget.value)}>
          {nodeNames.map((name) => (
            <option key={name}>{name}</option>
          ))}
        </select>
      </label>
      <label>
        {texts.key}
        <input
          maxLength={MAX_KEY_LENGTH}
          value={key}
          onInput={(event) => setKey(event.currentTarget.value)}
        />
      </label>
      <label>
        {texts.value}
        <input
          maxLength={MAX_VALUE_LENGTH}
          value={value}
          onInput={(event) => setValue(event.currentTarget.value)}
        />
      </label>
      <div class="button-row">
        <button
          type="submit"
          class="button is-primary"
          aria-busy={isRunning}
          disabled={isBlocked || !isComplete}
        >
          {submitLabel}
        </button>
        <button type="button" class="button is-quiet" onClick={close}>
          {texts.cancelButton}
        </button>
      </div>
    </form>
  );
}
