// Characters that have no width, reorder text or control a terminal. A reader must see that they are there.

/** Matches one such character. Tabs and line feeds show by themselves. */
export const INVISIBLE_CHARACTERS = /(?![\t\n])[\p{Cc}\p{Cf}\p{Zl}\p{Zp}\p{Default_Ignorable_Code_Point}]/gu;

/** The mark that represents a hidden character, such as `<U+202E>`. */
export const markOf = (code: number): string => `<U+${code.toString(16).toUpperCase().padStart(4, '0')}>`;

/** A name or a value with a mark for each hidden character. */
export const revealed = (text: string): string =>
  text.replace(INVISIBLE_CHARACTERS, one => markOf(one.codePointAt(0)!));

/** A text for the editor, which would show a carriage return without a line feed as an ordinary line end. */
export const withReturnsMarked = (text: string): string =>
  text.replaceAll('\r\n', '\n').replaceAll('\r', `${markOf(13)}\n`);
