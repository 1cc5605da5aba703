import i18next, { type PostProcessorModule } from 'i18next';
import { initReactI18next } from 'react-i18next';
import { en } from './en';
import { learnChinese } from './server';
import { zh } from './zh';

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

void i18next.use(initReactI18next).use(joining).init({
  postProcess: joining.name,
  lng: wanted(),
  fallbackLng: false,
  keySeparator: false,
  nsSeparator: false,
  resources: { en: { translation: en }, 'zh-CN': { translation: zh } },
  interpolation: { escapeValue: false },
  showSupportNotice: false,
} as Parameters<typeof i18next.init>[0]);

const mark = (): void => {
  document.documentElement.lang = i18next.language;
};
mark();
/** Without these texts, messages of the server stay in English. */
const learn = (language: Language): Promise<void> => (language === 'zh-CN' ? learnChinese().catch(() => undefined) : Promise.resolve());
void learn(wanted());

export function speak(language: Language): void {
  localStorage.setItem('language', language);
  void learn(language)
    .then(() => i18next.changeLanguage(language))
    .then(mark);
}
