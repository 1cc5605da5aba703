// A list of things that need attention, each with its reason.

import { inOwnWords } from '../../i18n/server';

/** Each line is `what: why`. */
export function Reasons({ lines }: { lines: string[] }) {
  return (
    <ul className="bullets">
      {lines.map(line => {
        const [what = '', ...why] = line.split(': ');
        return (
          <li key={line}>
            {inOwnWords(what)}
            <span className="under">{inOwnWords(why.join(': '))}</span>
          </li>
        );
      })}
    </ul>
  );
}
