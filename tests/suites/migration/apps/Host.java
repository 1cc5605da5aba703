package app;

import java.io.PrintStream;
import java.nio.charset.StandardCharsets;
import java.util.HashMap;
import java.util.Map;
import java.util.Scanner;
import java.util.concurrent.Callable;
import java.util.concurrent.Executors;
import java.util.concurrent.ScheduledExecutorService;
import java.util.concurrent.TimeUnit;

/**
 * Runs several applications of one framework in a JVM, because a JVM for each start would cost too much CPU. Each has
 * its own client of the registry.
 *
 * <p>The commands are lines: {@code provide NAME SERVERS PORT}, {@code consume NAME SERVERS}, {@code leave NAME} and
 * {@code stop NAME}. The answer is {@code done} or {@code failed WHY}. A consumer calls until it is stopped, and prints
 * {@code call MILLIS RESULT}: when the call began, and the port of the provider or the error.
 */
abstract class Host {
    static final String NAMESPACE = System.getProperty("shop.namespace");
    static final String USER = System.getProperty("shop.user");
    static final String PASSWORD = System.getProperty("shop.password");
    /** Whether the client of Nacos keeps its list of providers when it gets an empty one. */
    static final String IGNORES_EMPTY_LISTS = System.getProperty("shop.ignoresEmptyLists");
    private static final long CALL_PAUSE_MS = 300;
    private static final PrintStream OUT = System.out;

    /** A running application. For a provider, {@code leave} deregisters it, and it serves on until {@code stop}. */
    record Running(Runnable leave, Runnable stop, Callable<String> call) {}

    private final Map<String, Running> running = new HashMap<>();
    private final Map<String, ScheduledExecutorService> callers = new HashMap<>();

    abstract Running provider(String servers, int port);

    abstract Running consumer(String servers);

    final void serve() {
        System.setOut(System.err); // The framework's log must not be mixed with the answers.
        Scanner in = new Scanner(System.in, StandardCharsets.UTF_8);
        while (in.hasNextLine()) {
            try {
                obey(in.nextLine().split(" "));
                OUT.println("done");
            } catch (Exception | LinkageError error) {
                error.printStackTrace();
                OUT.println("failed " + oneLine(error));
            }
        }
        Runtime.getRuntime().halt(0);
    }

    private void obey(String[] words) throws InterruptedException {
        String name = words[1];
        switch (words[0]) {
            case "provide" -> running.put(name, provider(words[2], Integer.parseInt(words[3])));
            case "consume" -> {
                Running consumer = consumer(words[2]);
                running.put(name, consumer);
                ScheduledExecutorService caller = Executors.newSingleThreadScheduledExecutor();
                caller.scheduleWithFixedDelay(() -> call(consumer), 0, CALL_PAUSE_MS, TimeUnit.MILLISECONDS);
                callers.put(name, caller);
            }
            case "leave" -> running.get(name).leave().run();
            case "stop" -> {
                ScheduledExecutorService caller = callers.remove(name);
                if (caller != null) {
                    caller.shutdown();
                    caller.awaitTermination(1, TimeUnit.MINUTES);
                }
                running.remove(name).stop().run();
            }
            default -> throw new IllegalArgumentException(words[0]);
        }
    }

    private static void call(Running consumer) {
        long began = System.currentTimeMillis();
        String result;
        try {
            result = consumer.call().call();
        } catch (Exception | LinkageError error) {
            result = oneLine(error);
        }
        OUT.println("call " + began + " " + result);
    }

    private static String oneLine(Throwable error) {
        return String.valueOf(error).replaceAll("\\s+", " ");
    }
}
