// The entry of one problem. Everything in it belongs to its subject, so that two problems cannot be mixed up.

import { type ReactNode, useId } from 'react';

interface Props {
  title: string;
  /** Less urgent: the subject still works, or an operator caused this. */
  isWarning?: boolean;
  /** Where and since when. */
  facts?: ReactNode;
  actions?: ReactNode;
  children?: ReactNode;
}

export function Problem({ title, isWarning = false, facts, actions, children }: Props) {
  const id = useId();
  return (
    <article className={isWarning ? 'problem is-warning' : 'problem'} aria-labelledby={id}>
      <div className="row">
        <div className="grow">
          <h3 id={id}>{title}</h3>
          {facts && <p className="second">{facts}</p>}
        </div>
        {actions}
      </div>
      {children}
    </article>
  );
}
