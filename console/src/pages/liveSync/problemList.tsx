// A list of things that need attention, each with its reason.

import { localizeMessage } from '../../i18n/serverMessages';

/** Each line is `what: why`. */
export function Reasons({ lines }: { lines: string[] }) {
  return (
    <ul className="bullets">
      {lines.map(line => {
        const [what = '', ...why] = line.split(': ');
        return (
          <li key={line}>
            {localizeMessage(what)}
            <span className="under">{localizeMessage(why.join(': '))}</span>
          </li>
        );
      })}
    </ul>
  );
}
