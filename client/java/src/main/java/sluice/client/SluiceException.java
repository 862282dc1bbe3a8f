package sluice.client;

/** A call has neither a yes nor a no. The nested classes say what to do, and a test can create them. */
public abstract class SluiceException extends RuntimeException {
    private static final long serialVersionUID = 1;
    private final String id;

    SluiceException(String message, String id) {
        super(message);
        this.id = id;
    }

    /** The id of the order, the return or the change of stock. Empty if there is none. */
    public String id() {
        return id;
    }

    /** This call has done nothing. Try again later. */
    public static final class Unavailable extends SluiceException {
        private static final long serialVersionUID = 1;

        public Unavailable(String cause, String id) {
            super("nothing was done: " + cause, id);
        }
    }

    /** The call may have taken effect. Repeat it, with its id if it has one. */
    public static final class OutcomeUnknown extends SluiceException {
        private static final long serialVersionUID = 1;

        public OutcomeUnknown(String cause, String id) {
            super(cause + "; the call may have taken effect: repeat it"
                + (id.isEmpty() ? "" : " with the id " + id), id);
        }
    }

    /** The request is invalid or forbidden, or a call that returns a record or a list was refused. */
    public static final class Rejected extends SluiceException {
        private static final long serialVersionUID = 1;
        private final transient Answer answer;

        public Rejected(Answer answer) {
            super(answer.status() + ": " + answer.detail(), answer.id());
            this.answer = answer;
        }

        /** The status and its fields. */
        public Answer answer() {
            return answer;
        }
    }

    /** Events were deleted before the group has read them. */
    public static final class Gap extends SluiceException {
        private static final long serialVersionUID = 1;
        private final long from;
        private final long to;

        public Gap(long from, long to) {
            super("the events " + from + " to " + to + " were deleted: reconcile, and set onGap", "");
            this.from = from;
            this.to = to;
        }

        /** The first lost sequence. */
        public long from() {
            return from;
        }

        /** The last lost sequence. */
        public long to() {
            return to;
        }
    }
}
