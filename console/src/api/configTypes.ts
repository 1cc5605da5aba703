// Namespaces, configs and their versions, as the server returns them.

import type { Params } from './requests';
import type { Schemas } from './schema';

/** The version of each secret that a config uses, by name. */
export type SecretVersions = Schemas['SecretPins'];

/** The attributes of a config. */
export type Attributes = Record<string, Params[string] | SecretVersions> & { type?: string | null };

export type Namespace = Schemas['Namespace'];

/** The API parameters that identify a config. */
export type ConfigName = Schemas['ConfigKey'];

export type ConfigHit = Schemas['FoundConfig'];

export type Config = Schemas['ConfigDetail'];

export type Deleted = Schemas['DeletedConfig'];

export type GrayVersion = Omit<Schemas['GrayVersion'], 'base'>;

/** The parsed `grayRule`. */
export interface Rule {
  type: string;
  expr: string;
  priority: number;
}

/** A row of a list, or one with its content. */
export type HistoryRow = Schemas['HistoryRow'] &
  Partial<Pick<Schemas['HistoryDetail'], 'content'>> & {
    attributes?: Attributes;
    /** Only for the version from before the oldest change, which has no row: the row that stores its content. */
    storedIn?: string;
  };
