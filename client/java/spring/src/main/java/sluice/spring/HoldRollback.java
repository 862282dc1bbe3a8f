package sluice.spring;

import java.lang.System.Logger.Level;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.function.BiConsumer;
import org.springframework.beans.factory.ObjectProvider;
import org.springframework.transaction.support.TransactionSynchronization;
import org.springframework.transaction.support.TransactionSynchronizationManager;
import sluice.client.Answer;
import sluice.client.CallObserver;
import sluice.client.Client;
import sluice.client.SluiceException;
import sluice.client.Status;

/**
 * Cancels the holds that a transaction has made, if it rolls back. A hold that it has only found stays:
 * after a double click, it belongs to the order of the first click.
 */
final class HoldRollback implements CallObserver {
    private static final System.Logger LOG = System.getLogger("sluice");
    private static final Set<String> HOLDING = Set.of("reserve", "reserveBasket");

    private final ObjectProvider<Client> client;

    HoldRollback(ObjectProvider<Client> client) {
        this.client = client;
    }

    @Override
    public BiConsumer<Answer, Throwable> begin(Call call) {
        boolean isInTransaction = TransactionSynchronizationManager.isActualTransactionActive()
                && TransactionSynchronizationManager.isSynchronizationActive();
        if (!isInTransaction || !HOLDING.contains(call.operation())) {
            return (answer, error) -> {};
        }
        var hold = new CompletableFuture<String>();
        TransactionSynchronizationManager.registerSynchronization(new TransactionSynchronization() {
            @Override
            public void afterCompletion(int status) {
                // After a commit with an unknown result, the order may exist.
                if (status != STATUS_ROLLED_BACK) {
                    return;
                }
                // The caller waits for the cancel, so that its next attempt finds the limit free.
                if (hold.isDone()) {
                    cancel(hold.join());
                } else {
                    hold.thenAcceptAsync(HoldRollback.this::cancel);
                }
            }
        });
        return (answer, error) -> {
            if (answer != null && answer.status() == Status.RESERVED) {
                if (call.hasNewId() || !Boolean.TRUE.equals(answer.repeated())) {
                    hold.complete(answer.id());
                }
            } else if (error instanceof SluiceException.OutcomeUnknown unknown && call.hasNewId()) {
                hold.complete(unknown.id());
            }
        };
    }

    private void cancel(String id) {
        try {
            client.getObject().cancel(id);
        } catch (SluiceException error) {
            LOG.log(Level.WARNING, "the hold of a transaction that has rolled back is left to expire", error);
        }
    }
}
