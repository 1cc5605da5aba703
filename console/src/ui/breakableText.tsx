import { Fragment } from 'react';

/** An address or a resource: on a narrow screen, a line may end after each colon. With `dots`, after each dot. */
export function BreakableText({ text, dots = false }: { text: string; dots?: boolean }) {
  return text.split(dots ? /(?<=\.)/ : /(?<=:)/).map((part, at) => (
    <Fragment key={at}>
      {at > 0 && <wbr />}
      {part}
    </Fragment>
  ));
}
