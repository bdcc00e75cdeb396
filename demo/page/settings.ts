/**
 * Manages the language and the theme of the demo's page. Each initial value comes from the first of these sources that
 * has one:
 *
 * 1. The URL, as in `?lang=pt&theme=light`, which is useful for a projector or a screenshot.
 * 2. The visitor's last choice, which is saved in `localStorage`.
 * 3. The preferences of the browser and the operating system.
 */
import { useEffect, useState } from 'preact/hooks';
import { getLanguageForLocale } from '../language.ts';
import type { Language } from '../language.ts';

type Theme = 'dark' | 'light';

export interface Settings {
  readonly language: Language;
  readonly theme: Theme;
  readonly setLanguage: (language: Language) => void;
  readonly setTheme: (theme: Theme) => void;
}

export function useSettings(): Settings {
  const [language, setLanguage] = useState<Language>(readInitialLanguage);
  const [theme, setTheme] = useState<Theme>(readInitialTheme);

  useEffect(() => {
    document.documentElement.lang = language === 'pt' ? 'pt-BR' : 'en';
    document.documentElement.dataset['theme'] = theme;
  }, [language, theme]);

  return {
    language,
    theme,
    setLanguage: (newLanguage) => {
      saveSetting('language', newLanguage);
      setLanguage(newLanguage);
    },
    setTheme: (newTheme) => {
      saveSetting('theme', newTheme);
      setTheme(newTheme);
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
    // The browser may deny access to its storage. The choice then lasts only until the page is closed or reloaded.
  }
}
