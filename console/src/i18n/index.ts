import i18next, { type PostProcessorModule } from 'i18next';
import { initReactI18next } from 'react-i18next';
import { en } from './en';
import { loadServerMessages } from './serverMessages';

/** English texts are the keys; `zh.ts` has each of them, which a test checks. */
export type Language = 'en' | 'zh-CN';

const wanted = (): Language => {
  const kept = localStorage.getItem('language');
  if (kept === 'en' || kept === 'zh-CN') return kept;
  return navigator.language.startsWith('zh') ? 'zh-CN' : 'en';
};

/** Chinese texts have spaces around `who`, for addresses. Between Chinese words, as before “标签 canary”, there is none. */
const joining: PostProcessorModule = {
  type: 'postProcessor',
  name: 'joining',
  process(text, _, { who }) {
    if (typeof who !== 'string' || i18next.language !== 'zh-CN') return text;
    const joined = /^\p{Script=Han}/u.test(who) ? text.replace(` ${who}`, () => who) : text;
    return /\p{Script=Han}$/u.test(who) ? joined.replace(`${who} `, () => who) : joined;
  },
};

void i18next
  .use(initReactI18next)
  .use(joining)
  .init({
    postProcess: joining.name,
    lng: 'en',
    fallbackLng: false,
    keySeparator: false,
    nsSeparator: false,
    resources: { en: { translation: en } },
    interpolation: { escapeValue: false },
    showSupportNotice: false,
  } as Parameters<typeof i18next.init>[0]);

const allChinese = () => import('./zh');

/** Loads the translations that the first page does not need. */
export async function loadRemainingTranslations(): Promise<void> {
  if (i18next.language !== 'zh-CN') return;
  const [{ zh }] = await Promise.all([allChinese(), loadServerMessages()]);
  i18next.addResourceBundle('zh-CN', 'translation', zh);
}

/** Chinese is loaded on demand. If that fails, the current language stays. */
async function applyLanguage(loadChinese: typeof allChinese): Promise<void> {
  const language = wanted();
  if (language === 'zh-CN') {
    const loaded = await loadChinese().catch(() => null);
    if (!loaded || wanted() !== language) return;
    i18next.addResourceBundle(language, 'translation', loaded.zh);
  }
  await i18next.changeLanguage(language);
  document.documentElement.lang = language;
}

/** Resolves when the first page can be rendered. Server messages are translated on demand, to keep the first load small. */
export const initLanguage = (): Promise<void> => applyLanguage(() => import('./zh.firstPage'));

export function setLanguage(language: Language): void {
  localStorage.setItem('language', language);
  void applyLanguage(allChinese).then(loadServerMessages);
}
