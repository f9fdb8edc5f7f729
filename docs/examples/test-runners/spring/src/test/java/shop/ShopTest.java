package shop;

import static org.junit.jupiter.api.Assertions.assertThrows;

import org.junit.jupiter.api.Test;
import org.springframework.beans.factory.annotation.Autowired;
import org.springframework.boot.test.context.SpringBootTest;

@SpringBootTest
class ShopTest {
    @Test
    void anOrderNeedsAnItem(@Autowired Shop shop) {
        assertThrows(IllegalArgumentException.class, () -> shop.order(""));
    }
}
