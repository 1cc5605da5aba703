import com.alibaba.nacos.api.exception.NacosException;
import java.lang.reflect.InvocationTargetException;
import java.lang.reflect.Method;
import java.lang.reflect.Modifier;
import java.lang.reflect.Proxy;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;

/** Results for the methods of a maintainer service. All overloads of a name share a line. */
final class Report {
    interface Work {
        void run() throws Exception;
    }

    final List<Map<String, String>> lines = new ArrayList<>();
    private final Set<String> called = ConcurrentHashMap.newKeySet();
    private final long withinMillis;

    Report(double patience) {
        withinMillis = (long) (5_000 * patience);
    }

    /** Runs the calls and checks of one method. */
    void method(String name, Work work) {
        add(name, failure(work));
    }

    /** Runs a method with a bug in the SDK. A failure with this word is accepted, and so is a success. */
    void broken(String name, String word, String reason, Work work) {
        String failure = failure(work);
        if (failure != null && failure.contains(word)) {
            lines.add(Map.of("method", name, "result", "cannot", "text", reason));
        } else {
            add(name, failure);
        }
    }

    private void add(String name, String failure) {
        lines.add(Map.of("method", name, "result", failure == null ? "ok" : "failed", "text", failure == null ? "" : failure));
    }

    private static String failure(Work work) {
        try {
            work.run();
            return null;
        } catch (Throwable error) {
            return String.valueOf(error);
        }
    }

    /** Repeats a read until its checks succeed, since other nodes may be slightly behind. */
    void soon(Work work) throws Exception {
        long deadline = System.currentTimeMillis() + withinMillis;
        while (true) {
            try {
                work.run();
                return;
            } catch (AssertionError | Exception error) {
                if (System.currentTimeMillis() > deadline) {
                    throw error;
                }
                Thread.sleep(50);
            }
        }
    }

    static void equal(String what, Object found, Object wanted) {
        check(Objects.equals(found, wanted), what + " is " + found + ", wanted " + wanted);
    }

    static void check(boolean held, String text) {
        if (!held) {
            throw new AssertionError(text);
        }
    }

    /** Checks that the server refuses a call with this code and a text that contains this word. */
    static void refused(int code, String word, Work work) throws Exception {
        try {
            work.run();
        } catch (NacosException refusal) {
            check(refusal.getErrCode() == code && String.valueOf(refusal.getErrMsg()).contains(word),
                    "expected " + code + " and \"" + word + "\", but got " + refusal);
            return;
        }
        throw new AssertionError("was not refused");
    }

    /** Wraps the service, and records which methods are called. */
    <T> T noted(Class<T> type, T service) {
        return type.cast(Proxy.newProxyInstance(type.getClassLoader(), new Class<?>[] {type}, (proxy, method, arguments) -> {
            called.add(signature(method));
            try {
                return method.invoke(service, arguments);
            } catch (InvocationTargetException error) {
                throw error.getCause();
            }
        }));
    }

    /** Checks that every method of the interface was called, except those of the other interface. */
    void complete(Class<?> type, Class<?> besides) {
        Set<String> others = ConcurrentHashMap.newKeySet();
        Arrays.stream(besides.getMethods()).map(Report::signature).forEach(others::add);
        for (Method method : type.getMethods()) {
            String signature = signature(method);
            if (!Modifier.isStatic(method.getModifiers()) && !called.contains(signature) && !others.contains(signature)) {
                add(signature, "the method was never called");
            }
        }
    }

    private static String signature(Method method) {
        List<String> types = Arrays.stream(method.getParameterTypes()).map(Class::getSimpleName).toList();
        return method.getName() + "(" + String.join(", ", types) + ")";
    }
}
