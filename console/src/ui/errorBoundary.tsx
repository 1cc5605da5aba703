import { Component, type ReactNode } from 'react';
import { Failed } from './queryStates';

interface Props {
  /** The current path. Navigation resets the error. */
  at: string;
  children: ReactNode;
}

interface State {
  at: string;
  error: Error | null;
}

/** A page that fails is replaced by its error. The navigation stays. */
export class ErrorBoundary extends Component<Props, State> {
  override state: State = { at: this.props.at, error: null };

  static getDerivedStateFromProps({ at }: Props, state: State): State | null {
    return at === state.at ? null : { at, error: null };
  }

  static getDerivedStateFromError(error: unknown): Partial<State> {
    return { error: error instanceof Error ? error : new Error(String(error)) };
  }

  override render(): ReactNode {
    return this.state.error ? <Failed error={this.state.error} again={() => location.reload()} /> : this.props.children;
  }
}
