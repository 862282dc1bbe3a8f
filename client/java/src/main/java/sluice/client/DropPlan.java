// Do not edit: engine/node/ports/client-generator/main.py writes this file from /openapi.json.
package sluice.client;

import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;

/** What the file of a drop changes. An absent field is null, or an empty list. */
public final class DropPlan extends View {
    DropPlan(Map<?, ?> fields) {
        super(fields);
    }

    /** The name of the drop. */
    public String drop() { return text("drop"); }

    /** Whether this request has changed anything. */
    public boolean changed() { return isSet("changed"); }

    /** Whether the check finds no error afterwards. It does not ask the doors. */
    public boolean ready() { return isSet("ready"); }

    /** The units that it writes off, if so many need {@code accepted_loss}. */
    public Long largeLoss() { return number("large_loss"); }

    /** What it does to the stock and to the sales. Show this first. */
    public List<PlanEffect> effects() { return list("effects", PlanEffect::new); }

    /** Each change. */
    public List<PlanRemark> changes() { return list("changes", PlanRemark::new); }

    /** What staff have made different from the file, and what stays so. */
    public List<PlanRemark> differences() { return list("differences", PlanRemark::new); }

    /** What else is worth knowing. */
    public List<PlanRemark> notes() { return list("notes", PlanRemark::new); }

    /** What a person should agree to first. */
    public List<PlanRemark> warnings() { return list("warnings", PlanRemark::new); }

    /** With any of these, it cannot be applied. */
    public List<PlanRemark> obstacles() { return list("obstacles", PlanRemark::new); }

    /** Why it may be a mistake. It is not applied until each of these is answered. */
    public List<PlanDoubt> doubts() { return list("doubts", PlanDoubt::new); }

    /** What the check finds afterwards. */
    public List<PlanProblem> problems() { return list("problems", PlanProblem::new); }

    /** Starts a value of this class, for an option or for a test. */
    public static Builder builder() {
        return new Builder();
    }

    /** Each method sets the field of the same name. */
    public static final class Builder {
        private final Map<String, Object> fields = new LinkedHashMap<>();

        private Builder() {}

        /** Returns the value. */
        public DropPlan build() { return new DropPlan(new LinkedHashMap<>(fields)); }

        private Builder set(String name, Object value) {
            fields.put(name, toJson(value));
            return this;
        }

        public Builder drop(String value) { return set("drop", value); }
        public Builder changed(boolean value) { return set("changed", value); }
        public Builder ready(boolean value) { return set("ready", value); }
        public Builder largeLoss(long value) {
            return set("large_loss", Long.toUnsignedString(value));
        }
        public Builder effects(List<PlanEffect> value) { return set("effects", value); }
        public Builder changes(List<PlanRemark> value) { return set("changes", value); }
        public Builder differences(List<PlanRemark> value) { return set("differences", value); }
        public Builder notes(List<PlanRemark> value) { return set("notes", value); }
        public Builder warnings(List<PlanRemark> value) { return set("warnings", value); }
        public Builder obstacles(List<PlanRemark> value) { return set("obstacles", value); }
        public Builder doubts(List<PlanDoubt> value) { return set("doubts", value); }
        public Builder problems(List<PlanProblem> value) { return set("problems", value); }
    }
}
