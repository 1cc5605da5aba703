// The server's response types. `npm run types` generates them from docs/openapi.json.

import type { components, paths } from '../../generated/openapi';

/** The named types, such as `Schemas['MemberState']`. */
export type Schemas = components['schemas'];

export type Method = 'get' | 'post' | 'put' | 'delete';

/** The routes by path, without the leading slash. */
export type Routes = { [Path in keyof paths as Path extends `/${infer Relative}` ? Relative : never]: paths[Path] };

/** The paths that accept a method. */
export type PathOf<M extends Method> = {
  [Path in keyof Routes]: Routes[Path][M] extends object ? Path : never;
}[keyof Routes];

/** The `data` of a successful response. It is `unknown` for a route of Nacos that has no entry in `NACOS_RESPONSES`. */
export type ResponseOf<M extends Method, Path extends keyof Routes> = Path extends unknown
  ? Routes[Path][M] extends { responses: { 200: { content: { 'application/json': { data: infer Data } } } } }
    ? Data
    : unknown
  : never;

export type Page<Row> = Omit<Schemas['FoundConfigPage'], 'pageItems'> & { pageItems: Row[] };

/** The paths that return a page. */
export type PagedPath = {
  [Path in PathOf<'get'>]: ResponseOf<'get', Path> extends Page<unknown> ? Path : never;
}[PathOf<'get'>];

/** The items of a paged list. */
export type RowOf<Path extends PagedPath> = ResponseOf<'get', Path> extends Page<infer Row> ? Row : never;
