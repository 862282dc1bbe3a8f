package seckill;

import com.alibaba.csp.sentinel.Entry;
import com.alibaba.csp.sentinel.SphU;
import com.alibaba.csp.sentinel.Tracer;
import com.alibaba.csp.sentinel.slots.block.BlockException;
import com.alibaba.csp.sentinel.slots.block.RuleConstant;
import com.alibaba.csp.sentinel.slots.block.degrade.DegradeException;
import com.alibaba.csp.sentinel.slots.block.degrade.DegradeRule;
import com.alibaba.csp.sentinel.slots.block.degrade.DegradeRuleManager;
import com.alibaba.csp.sentinel.slots.block.flow.FlowRule;
import com.alibaba.csp.sentinel.slots.block.flow.FlowRuleManager;
import java.util.List;
import org.springframework.beans.factory.annotation.Value;
import org.springframework.http.ResponseEntity;
import org.springframework.web.bind.annotation.PathVariable;
import org.springframework.web.bind.annotation.PostMapping;
import org.springframework.web.bind.annotation.RequestParam;
import org.springframework.web.bind.annotation.RestController;
import sluice.client.SluiceException;

/** Alibaba Sentinel limits the rate, and stops calling a stock that is down. */
@RestController
class BuyController {
    private static final String RESOURCE = "buy";

    private final Stock stock;

    BuyController(Stock stock, @Value("${seckill.requests-per-second}") int rate) {
        this.stock = stock;
        FlowRuleManager.loadRules(List.of(new FlowRule(RESOURCE).setCount(rate)));
        // Five failures within a minute open the circuit for 5 seconds.
        var breaker = new DegradeRule(RESOURCE).setGrade(RuleConstant.DEGRADE_GRADE_EXCEPTION_COUNT);
        DegradeRuleManager.loadRules(List.of(breaker.setCount(4).setStatIntervalMs(60_000).setTimeWindow(5)));
    }

    /** A real shop takes the user from its login. */
    @PostMapping("/buy/{sku}")
    ResponseEntity<String> buy(@PathVariable String sku, @RequestParam String user) {
        try (Entry entry = SphU.entry(RESOURCE)) {
            return sell(sku, user, entry);
        } catch (BlockException blocked) {
            boolean isCircuitOpen = blocked instanceof DegradeException;
            return isCircuitOpen ? reply(503, "The sale is paused.") : reply(429, "Please try again.");
        }
    }

    /** A refusal is an answer, and a wrong input is the buyer's fault. Only an outage counts. */
    private ResponseEntity<String> sell(String sku, String user, Entry entry) {
        try {
            return stock.sell(sku, user) ? reply(201, "It is yours.")
                    : reply(409, "It is sold out, or you have one already.");
        } catch (SluiceException.Rejected | IllegalArgumentException invalid) {
            return reply(400, "We cannot take this order.");
        } catch (Exception outage) {
            Tracer.traceEntry(outage, entry);
            return reply(503, "Please look at your orders, and try again.");
        }
    }

    private static ResponseEntity<String> reply(int status, String text) {
        return ResponseEntity.status(status).body(text);
    }
}
