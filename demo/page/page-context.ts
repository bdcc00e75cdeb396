/** What all parts of the page share: the room, the language and its number formats. */
import { createContext } from 'preact';
import { useContext } from 'preact/hooks';
import type { RoomView } from '../room/model.ts';
import type { Language } from '../language.ts';
import type { Figures } from './format.ts';
import type { Room } from './store.ts';
import type { PageWords } from './page-words.ts';

export interface Page {
  readonly room: Room;
  readonly view: RoomView;
  readonly isStale: boolean;
  readonly language: Language;
  readonly words: PageWords;
  readonly figures: Figures;
  /** the selected node; null: all */
  readonly selected: string | null;
  readonly select: (node: string | null) => void;
  /** what was typed to find nodes; empty: all are shown */
  readonly search: string;
  /** Sends a command, and shows an error if the lab refuses it. */
  readonly act: Room['send'];
}

export const PageContext = createContext<Page | null>(null);

export function usePage(): Page {
  const page = useContext(PageContext);
  if (page === null) throw new Error('used outside of the page');
  return page;
}
