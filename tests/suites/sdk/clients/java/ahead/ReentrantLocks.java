import com.alibaba.nacos.api.lock.NacosLockFactory;
import com.alibaba.nacos.client.lock.NacosLock;
import com.alibaba.nacos.client.lock.NacosLockService;
import java.util.Map;
import java.util.Properties;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.ExecutorService;
import java.util.concurrent.Executors;
import java.util.concurrent.TimeUnit;

/** Reentrant, blocking locks that are owned by a thread; nacos-client has them since 3.3. */
public final class ReentrantLocks {
    private static final Map<String, Owner> OWNERS = new ConcurrentHashMap<>();

    /** Each client has one thread, which owns its locks. A lock counts in its own object how often it was taken. */
    private record Owner(NacosLockService service, ExecutorService thread, Map<String, NacosLock> locks) {
        NacosLock lock(String key) {
            return locks.computeIfAbsent(key, service::getReentrantLock);
        }
    }

    public static boolean take(String client, Properties properties, String key, long waitMs) throws Exception {
        Owner owner = OWNERS.get(client);
        if (owner == null) {
            NacosLockService service = (NacosLockService) NacosLockFactory.createLockService(properties);
            owner = new Owner(service, Executors.newSingleThreadExecutor(), new ConcurrentHashMap<>());
            OWNERS.put(client, owner);
        }
        NacosLock lock = owner.lock(key);
        return owner.thread.submit(() -> lock.tryLock(waitMs, TimeUnit.MILLISECONDS)).get();
    }

    public static void release(String client, String key) throws Exception {
        Owner owner = OWNERS.get(client);
        NacosLock lock = owner.lock(key);
        owner.thread.submit(lock::unlock).get();
    }
}
