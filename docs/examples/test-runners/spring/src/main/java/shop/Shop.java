package shop;

import java.util.List;
import org.springframework.boot.autoconfigure.SpringBootApplication;
import org.springframework.data.redis.core.StringRedisTemplate;

/** An application that keeps its orders in Valkey. */
@SpringBootApplication
public class Shop {
    private final StringRedisTemplate valkey;

    Shop(StringRedisTemplate valkey) {
        this.valkey = valkey;
    }

    void order(String item) {
        if (item.isBlank()) {
            throw new IllegalArgumentException("An order needs an item");
        }
        valkey.opsForList().rightPush("orders", item);
    }

    List<String> orders() {
        return valkey.opsForList().range("orders", 0, -1);
    }
}
