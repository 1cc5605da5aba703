// The parameters of a tool, from its JSON Schema.

import { type Row, listOf, rowOf, textOf, textsOf } from './untypedJson';

export interface Parameter {
  /** With those that it is nested in: `stops[].city`. */
  name: string;
  type: string;
  isRequired: boolean;
  description: string;
  /** The values that it can have, as JSON. */
  choices: string[];
  /** JSON-encoded; empty if unset. */
  defaultValue: string;
}

/** Schemas can refer to themselves and to each other, so the list is cut. The whole schema is shown as JSON. */
const DEPTH_MAX = 4;
const PARAMETERS_MAX = 200;

/** Follows a reference within the schema, as Pydantic writes them. */
function resolved(schema: Row, root: Row): Row {
  const path = textOf(schema.$ref);
  if (!path.startsWith('#')) return schema;
  const target = path
    .split('/')
    .slice(1)
    .reduce((row, name) => rowOf(row[name]), root);
  return { ...target, ...schema };
}

const grayVersionsOf = (schema: Row, root: Row): Row[] => [
  schema,
  ...listOf(schema.anyOf ?? schema.oneOf ?? schema.allOf).map(one => resolved(one, root)),
];

function typeOf(schema: Row, root: Row, depth = 0): string {
  const types = grayVersionsOf(schema, root).flatMap(one =>
    textsOf(one.type).map(type => {
      const ofItems =
        type === 'array' && depth < DEPTH_MAX && typeOf(resolved(rowOf(one.items), root), root, depth + 1);
      return ofItems ? `${ofItems.includes('|') ? `(${ofItems})` : ofItems}[]` : type;
    }),
  );
  return [...new Set(types)].join(' | ');
}

export function parametersOf(root: Row): Parameter[] {
  const found: Parameter[] = [];
  const add = (object: Row, prefix: string, depth: number): void => {
    for (const [name, value] of Object.entries(rowOf(object.properties))) {
      if (found.length === PARAMETERS_MAX) return;
      const schema = resolved(rowOf(value), root);
      const grayVersions = grayVersionsOf(schema, root);
      found.push({
        name: `${prefix}${name}`,
        type: typeOf(schema, root),
        isRequired: textsOf(object.required).includes(name),
        description: textOf(schema.description),
        choices: grayVersions.flatMap(one =>
          Array.isArray(one.enum) ? one.enum.map(choice => JSON.stringify(choice)) : [],
        ),
        defaultValue: schema.default === undefined ? '' : JSON.stringify(schema.default),
      });
      for (const one of depth < DEPTH_MAX ? grayVersions : []) {
        add(one, `${prefix}${name}.`, depth + 1);
        add(resolved(rowOf(one.items), root), `${prefix}${name}[].`, depth + 1);
      }
    }
  };
  add(resolved(root, root), '', 1);
  return found;
}
