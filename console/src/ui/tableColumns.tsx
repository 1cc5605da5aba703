/** A heading, and the classes of its cell. `hidden`: for screen readers only. */
type Column = string | [name: string, className: string];

/** The headings of a table. */
export const Columns = ({ names }: { names: Column[] }) => (
  <thead>
    <tr>
      {names.map((column, at) => {
        const [name, className] = typeof column === 'string' ? [column] : column;
        return (
          <th key={at} scope="col" className={className === 'hidden' ? undefined : className}>
            {className === 'hidden' ? <span className="hidden">{name}</span> : name}
          </th>
        );
      })}
    </tr>
  </thead>
);
