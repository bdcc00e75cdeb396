/**
 * Manages the language, the theme and the open tab of the demo's page. Each initial value comes from the first of these
 * sources that has one:
 *
 * 1. The URL, as in `?lang=pt&theme=light&tab=drill`. Each choice updates the URL, so that a reload keeps it.
 * 2. The visitor's last choice of a language or a theme, which is saved in `localStorage`.
 * 3. The preferences of the browser and the operating system.
 */
import { useEffect, useState } from 'preact/hooks';
import { getLanguageForLocale } from '../language.ts';
import type { Language } from '../language.ts';

type Theme = 'dark' | 'light';

/** The tabs of the main panel. The `lattice` tab shows the cluster as a graph. */
export const TABS = ['payments', 'drill', 'lattice', 'table', 'limits'] as const;
export type Tab = (typeof TABS)[number];

export interface Settings {
  readonly language: Language;
  readonly theme: Theme;
  readonly tab: Tab;
  readonly setLanguage: (language: Language) => void;
  readonly setTheme: (theme: Theme) => void;
  readonly setTab: (tab: Tab) => void;
}

export function useSettings(): Settings {
  const [language, setLanguage] = useState<Language>(readInitialLanguage);
  const [theme, setTheme] = useState<Theme>(readInitialTheme);
  const [tab, setTab] = useState<Tab>(readInitialTab);

  useEffect(() => {
    document.documentElement.lang = language === 'pt' ? 'pt-BR' : 'en';
    document.documentElement.dataset['theme'] = theme;
  }, [language, theme]);

  return {
    language,
    theme,
    tab,
    setLanguage: (newLanguage) => {
      saveSetting('language', newLanguage);
      writeQueryParameter('lang', newLanguage);
      setLanguage(newLanguage);
    },
    setTheme: (newTheme) => {
      saveSetting('theme', newTheme);
      writeQueryParameter('theme', newTheme);
      setTheme(newTheme);
    },
    setTab: (newTab) => {
      writeQueryParameter('tab', newTab);
      setTab(newTab);
    },
  };
}

function readInitialLanguage(): Language {
  const chosenLanguage = readQueryParameter('lang') ?? readSavedSetting('language');
  if (chosenLanguage === 'pt' || chosenLanguage === 'en') return chosenLanguage;

  return getLanguageForLocale(navigator.language);
}

function readInitialTheme(): Theme {
  const chosenTheme = readQueryParameter('theme') ?? readSavedSetting('theme');
  if (chosenTheme === 'dark' || chosenTheme === 'light') return chosenTheme;

  const prefersLightTheme = window.matchMedia('(prefers-color-scheme: light)').matches;
  return prefersLightTheme ? 'light' : 'dark';
}

function readInitialTab(): Tab {
  return TABS.find((tab) => tab === readQueryParameter('tab')) ?? 'payments';
}

function writeQueryParameter(name: string, value: string): void {
  const url = new URL(window.location.href);
  url.searchParams.set(name, value);
  window.history.replaceState(null, '', url);
}

function readQueryParameter(name: string): string | null {
  return new URLSearchParams(window.location.search).get(name);
}

/** Returns null if the setting has not been saved, or if the browser denies access to its storage. */
function readSavedSetting(name: string): string | null {
  try {
    return localStorage.getItem(`aethel-${name}`);
  } catch {
    return null;
  }
}

function saveSetting(name: string, value: string): void {
  try {
    localStorage.setItem(`aethel-${name}`, value);
  } catch {
    // The browser may deny access to its storage. The choice then lasts only until the page is closed.
  }
}
