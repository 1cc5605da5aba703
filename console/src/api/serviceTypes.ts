// Services and instances, as the server returns them.

import type { Schemas } from './schema';

export type ServiceHit = Schemas['FoundService'];

/** A service whose last instance disappeared without deregistering. */
export type Lost = Schemas['UnavailableService'];

/** The fields that the list of a service and the list of machines share. Only the latter has `registered`. */
export type Instance = Pick<
  Schemas['ListedInstance'],
  Exclude<keyof Schemas['ListedInstance'] & keyof MachineInstance, 'serviceName'>
> &
  Partial<Pick<MachineInstance, 'registered'>>;

export type MachineInstance = Schemas['FoundInstanceWithHealth'];
