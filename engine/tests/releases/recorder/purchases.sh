# shellcheck shell=bash
# The part of the scenario that has purchases with their payments, deals, orders by staff and turns.

declare -A kept

# hold CART REVISION ARGUMENTS…: the user has the name of the cart. Keeps the reference under this name.
hold() {
    expect reserved cart hold "$1" --user "$1" --one-purchase --revision "${@:2}"
    keep "$1" reference
}

# settle OUTCOME CART PAYMENT [FLAGS…]
settle() { expect "$1" payment settle "${kept[$2]}" "${@:3}"; }

# purchase CART ARGUMENTS…: its payment is pay-CART.
purchase() {
    hold "$1" 1 "${@:2}"
    settle sold "$1" "pay-$1"
}

# step_hold OUTCOME CART REVISION ARGUMENTS…
step_hold() { step "$1" cart hold "$2" --user "$2" --one-purchase --revision "${@:3}"; }

# step_settle OUTCOME CART PAYMENT [FLAGS…]: an outcome such as refund/too_late also has the cause.
step_settle() {
    step "${1%/*}" payment settle "${kept[$2]}" "${@:3}"
    [[ $1 != */* ]] || [ "$(field cause)" = "${1#*/}" ] || fail "$2: not $1: ${answer:?}"
}

# write_old_purchases YEAR: when the directory is recorded, the paid carts are folded, the reference of
# `stale` is too old, and `debit` still waits for its bank. `season` is in its second slot.
write_old_purchases() {
    put_drop store "opens = '$1-01-01T00:00Z'" "payment_hold = '12h'" "slow_payment_hold = '10d'" \
        'key_limits.card.limit = 3' 'products.MUG.stock = 60' 'products.CUP.stock = 9' 'products.PEN.stock = 1'
    hold ancient 1 MUG=3 --note gift
    settle sold ancient pay-ancient --key "$(card 10)"
    settle refund ancient pay-ancient-2
    change payment return "${kept[ancient]}" MUG --id PARCEL-1
    hold stale 1 MUG
    expect cancelled cart hold stale --user stale --one-purchase --revision 2
    hold debit 1 MUG --hold 1h
    change payment notice "${kept[debit]}" --slow
    put_drop season "time_zone = 'UTC'" "opens = '$1-01-01 00:00'" "closes = '$1-02-01 00:00'" \
        "slots = ['00:00-12:00']" "skip = ['$1-01-02', '$1-01-04 00:00']" 'limit_in_all_slots = 1' \
        'key_limits.card = { limit = 1, all_slots = true }' 'products.PASS = { stock = 9, quota = 3 }'
    purchase regular PASS --key "$(card 11)"
}

write_purchases() {
    write_payments
    write_refunds
    write_deals
    write_turns
    put_drop bygone 'products.BYGONE.stock = 1'
    change drop remove bygone --yes
}

write_payments() {
    hold open 1 MUG=2 CUP --note gift
    hold revised 1 CUP
    kept[first_tab]=${kept[revised]}
    hold revised 2 MUG=2
    hold paying 1 MUG --hold 1h
    change payment notice "${kept[paying]}"
    hold lapsed 1 MUG --hold 100ms
    wait_until shows '.outcome == "not_held"' cart show lapsed
    hold released 1 MUG
    expect cancelled cart hold released --user released --one-purchase --revision 2
    purchase bought MUG=3 CUP
    change payment return "${kept[bought]}" MUG --id PARCEL-2 --write-off --keep-limit
    purchase undone CUP
    change payment return "${kept[undone]}"
    hold confirmed 1 MUG
    expect confirmed cart confirm confirmed MUG --user confirmed
    purchase private MUG --note street
    change forget private
}

write_refunds() {
    settle refund bought pay-bought-2
    hold outrun 1 PEN --hold 100ms
    wait_until shows '.held == 0' product show PEN
    purchase faster PEN
    settle refund outrun pay-outrun
    hold revoked 1 MUG
    change cancel 'revoked#1'
    hold declined 1 MUG=2
    settle refund declined pay-declined --key "$(card 10)"
    change cart show declined
    keep other_card reference
}

# `bargain` has one unit of its shared quota left. `tomorrow` keeps four of the five lamps back.
write_deals() {
    change product put KETTLE --stock 30 --hold 7d
    change product put LAMP --stock 5 --hold 7d
    put_drop bargain 'usual_orders = true' 'quota = 3' 'limit = 2' 'products.KETTLE.quota = 3' \
        'products.TOASTER = { stock = 9, quota = 3 }'
    change drop start bargain --yes
    purchase lucky KETTLE=2 --deal KETTLE
    hold mixed 1 TOASTER LAMP --deal TOASTER
    hold usual 1 KETTLE=3
    put_drop tomorrow "opens = '2200-03-01T10:00Z'" 'keep_back = true' 'products.LAMP.quota = 4'
    change staff-order TOASTER=2 --user gwen --staff-reason damaged --id STAFF-1
    change exchange 'lucky#1' KETTLE --for TOASTER --staff-reason goodwill --id STAFF-2
}

# The cart `browsing` has a turn, `idle` has a turn without units, and `done` has paid. Two guests have
# used the lots of their address, and another address is banned.
write_turns() {
    local user
    put_drop turns "title = 'Größen für alle'" 'products.BOOT = { stock = 20, limit = 3 }' '[waiting_room]' \
        "wave = '500ms'" "ticket_time = '1d'" "turn = '2h'" 'lots_per_address = 2'
    change drop start turns --yes
    for user in browsing idle 'done'; do
        join turns "$user"
        expect admitted room claim turns --user "$user" --place "${kept[place$user]}" --wait 1m
        keep "ticket$user" ticket
        hold "$user" 1 BOOT --ticket "${kept[ticket$user]}"
    done
    expect cancelled cart hold idle --user idle --one-purchase --revision 2
    settle sold 'done' pay-done
    start_door --sale turns --protect /checkout
    for user in guest1 guest2; do join_at_door "$user"; done
    stop door TERM
    rm ./*.jar
    change door ban turns 192.0.2.7
}

write_purchases_after_backup() {
    settle sold open pay-open
    settle refund open pay-open-2
    change payment return "${kept[open]}" MUG --id PARCEL-3
    hold recent 1 KETTLE --deal KETTLE
    change staff-order MUG --user gwen --staff-reason lost --id STAFF-3
}

# The carts that a backup, or a catch-up, must bring back.
report_carts() {
    local name
    for name in ancient debit open revised paying lapsed bought undone confirmed private declined lucky \
        mixed usual browsing recent; do
        step - cart show "$name"
    done
    step - show STAFF-1
    step - drop results bargain
}

report_purchases() {
    local name
    report_carts
    step - show STAFF-2
    for name in store season bargain turns; do
        step - drop show "$name"
        apply unchanged "$name.toml"
    done
    for name in browsing idle 'done'; do step - room turn turns --user "$name"; done
    only='{lots, addresses}' step - door show turns
}

# Each answer to a payment is final.
repeat_payments() {
    step_settle sold ancient pay-ancient
    step_settle refund/paid_twice ancient pay-ancient-2
    step_settle sold bought pay-bought
    step_settle refund/paid_twice bought pay-bought-2
    step_settle sold undone pay-undone
    step_settle sold private pay-private
    step_settle refund/sold_out outrun pay-outrun
    step_settle refund/limit_reached declined pay-declined
    step 'done' payment return "${kept[ancient]}" MUG --id PARCEL-1
    step 'done' payment return "${kept[bought]}" MUG --id PARCEL-2 --write-off --keep-limit
}

continue_purchases() {
    repeat_payments
    continue_payments
    continue_deals
    # Each restart is a standstill, which moves the end of a turn.
    only='del(.turn_ends_ms)' step_hold reserved browsing 2 BOOT=3
    only='del(.turn_ends_ms)' step_hold reserved idle 3 BOOT
    step_hold bad_ticket stranger 1 BOOT --ticket "${kept[ticketbrowsing]}"
    step_hold paid 'done' 2 BOOT
    step_hold limit_reached another 1 PASS --key "$(card 11)"
    step limit_reached cart hold regular-2 PASS --user regular --one-purchase --revision 1
    apply - bygone.toml
}

continue_payments() {
    step_hold reserved open 1 MUG=2 CUP --note gift
    step_hold paid ancient 2 MUG
    step reserved payment notice "${kept[paying]}"
    step_settle sold open pay-open
    step_settle sold debit pay-debit
    step_settle sold first_tab pay-first-tab
    step_settle refund/paid_twice revised pay-revised
    step_settle sold lapsed pay-lapsed
    step_settle sold released pay-released
    step_settle sold other_card pay-other-card --key "$(card 12)"
    step_settle refund/paid_twice ancient pay-ancient-3
    step_settle refund/too_late stale pay-stale
    step_settle refund/cancelled revoked pay-revoked
    step_settle unknown/sold_without_id confirmed pay-confirmed
    step not_sold payment return "${kept[ancient]}" MUG=3 --id NEW-50
    step 'done' payment return "${kept[ancient]}"
    step 'done' payment return "${kept[bought]}" MUG=2 --id NEW-51
    step - drop results store
}

continue_deals() {
    step_hold insufficient hunter 1 KETTLE=2 --deal KETTLE
    step_hold insufficient reader 1 LAMP
    step_hold reserved cook 1 KETTLE=5
    step_settle sold mixed pay-mixed
    step 'done' staff-order TOASTER=2 --user gwen --staff-reason damaged --id STAFF-1
    step - drop results bargain
}

continue_restored_purchases() {
    repeat_payments
    step_settle sold open pay-open
    step_settle refund/paid_twice open pay-open-2
    step 'done' payment return "${kept[open]}" MUG --id PARCEL-3
    step_settle sold recent pay-recent
    step - payment settle "${kept[lapsed]}" pay-lapsed
    step - show STAFF-3
}
