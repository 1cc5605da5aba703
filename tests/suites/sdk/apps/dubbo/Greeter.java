package app;

/**
 * The interface that the provider offers and the consumer calls. Dubbo uses its name as a Data ID, so it must not be a
 * nested type: a Data ID cannot contain a dollar sign.
 */
public interface Greeter {
    String greet();
}
