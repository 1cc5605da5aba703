import type { ReactNode } from 'react';

export function Field({
  name,
  help,
  error,
  children,
}: {
  name: string;
  help?: string;
  error?: string;
  children: ReactNode;
}) {
  return (
    <label className="field">
      <span>{name}</span>
      {children}
      {error ? (
        <small className="bad" role="alert">
          {error}
        </small>
      ) : (
        help && <small>{help}</small>
      )}
    </label>
  );
}
