import java.util.List;
import org.redisson.Redisson;
import org.redisson.api.RedissonClient;
import org.redisson.client.codec.StringCodec;
import org.redisson.client.protocol.RedisCommand;
import org.redisson.client.protocol.decoder.ObjectListReplayDecoder;
import org.redisson.config.Config;

/** Sends commands through Sentinel with Redisson. */
final class WithRedisson {
    private WithRedisson() {}

    public static void main(String[] nodes) throws Exception {
        Lines.trustAuthority();
        var config = new Config().setPassword(Lines.TOKEN);
        var sentinels = config.useSentinelServers().setMasterName("mymaster");
        sentinels.setMasterConnectionMinimumIdleSize(2).setSlaveConnectionMinimumIdleSize(2);
        for (String node : nodes) {
            sentinels.addSentinelAddress((Lines.HAS_TLS ? "rediss://" : "redis://") + node);
        }
        RedissonClient redisson = Redisson.create(config);
        Lines.answer((command, words) -> command.equals("GET")
                ? redisson.<String>getBucket(words[0], StringCodec.INSTANCE).get()
                : call(redisson, command, words));
    }

    static String call(RedissonClient redisson, String command, String... arguments) {
        var executor = ((Redisson) redisson).getCommandExecutor();
        var request = new RedisCommand<List<Object>>(command, new ObjectListReplayDecoder<>());
        List<Object> reply = executor.get(
                executor.writeAsync((String) null, StringCodec.INSTANCE, request, (Object[]) arguments));
        return String.join(" ", reply.stream().map(String.class::cast).toList());
    }
}
