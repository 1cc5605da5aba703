import com.alibaba.nacos.api.NacosFactory;
import com.alibaba.nacos.api.lock.LockService;
import com.alibaba.nacos.api.lock.model.LockInstance;
import java.util.Map;
import java.util.Properties;
import java.util.concurrent.ConcurrentHashMap;

/** Distributed locks; nacos-client has them since 3.0. */
public final class Locks {
    private static final Map<String, LockService> CLIENTS = new ConcurrentHashMap<>();

    public static boolean run(String client, Properties properties, String key, boolean take) throws Exception {
        LockService locks = CLIENTS.get(client);
        if (locks == null) {
            locks = NacosFactory.createLockService(properties);
            CLIENTS.put(client, locks);
        }
        LockInstance lock = new LockInstance(key, 20_000L, "NACOS_LOCK");
        return take ? locks.lock(lock) : locks.unLock(lock);
    }

    /** Closes the connection without releasing its locks. */
    public static void leave(String client) throws Exception {
        CLIENTS.remove(client).shutdown();
    }
}
