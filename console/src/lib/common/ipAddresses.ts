// Parses IP addresses from user input.

const BYTE = '(25[0-5]|2[0-4]\\d|1\\d\\d|[1-9]?\\d)';
const IPV4 = new RegExp(`^${BYTE}(\\.${BYTE}){3}$`);

export function isAddress(text: string): boolean {
  if (IPV4.test(text)) return true;
  const [address = ''] = text.split('%');
  return address.includes(':') && URL.canParse(`http://[${address}]/`);
}

/** The parts of a list with commas, including full-width ones. */
export const partsOf = (text: string): string[] =>
  text
    .split(/[,，]/)
    .map(one => one.trim())
    .filter(Boolean);
