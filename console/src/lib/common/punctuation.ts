// The marks between the parts of a line that a page puts together, in the language of the page.

import i18next from 'i18next';

const CHINESE = { ', ': '，', '; ': '；', ': ': '：', '. ': '。', '.': '。' };

const isChinese = (): boolean => i18next.language === 'zh-CN';

export const punct = (english: keyof typeof CHINESE): string => (isChinese() ? CHINESE[english] : english);

/** Names of one kind, for which Chinese has a comma of its own. Not for a field that is read back. */
export const joinList = (names: readonly (string | number)[]): string => names.join(isChinese() ? '、' : ', ');
