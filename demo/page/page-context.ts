/**
 * The Preact context that all components of the demo's page (the control room) share. It holds the current data, the
 * texts and number formats of the chosen language, the visitor's selection, and the functions that send commands. `App`
 * provides the context, and components read it with `usePage`.
 */
import { createContext } from 'preact';
import { useContext } from 'preact/hooks';
import type { Command } from '../room/commands.ts';
import type { RoomView } from '../room/model.ts';
import type { Language } from '../language.ts';
import type { NumberFormatter } from './number-formatter.ts';
import type { RoomStore } from './room-store.ts';
import type { PageTexts } from './page-texts.ts';

export interface PageContextValue {
  readonly store: RoomStore;
  readonly view: RoomView;
  /** Whether the server has been silent for so long that `view` is probably outdated. */
  readonly isStale: boolean;
  readonly language: Language;
  readonly texts: PageTexts;
  readonly formatter: NumberFormatter;
  /** The name of the node to which the controls apply, or null if they apply to all nodes. */
  readonly selectedNode: string | null;
  readonly selectNode: (nodeName: string | null) => void;
  /** The text that the visitor has typed to search for nodes. An empty text matches all nodes. */
  readonly searchText: string;
  /** Sends a command to the server, and shows an error message if the command fails. */
  readonly sendCommand: (command: Command) => void;
  /**
   * Works like `sendCommand`, but resolves when the server has responded. The result is the failure, or null if
   * the command succeeded.
   */
  readonly sendCommandAndWait: RoomStore['sendCommand'];
}

export const PageContext = createContext<PageContextValue | null>(null);

export function usePage(): PageContextValue {
  const page = useContext(PageContext);
  if (page === null) throw new Error('used outside of the page');
  return page;
}
