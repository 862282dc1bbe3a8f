# shellcheck shell=bash
# The part of the scenario that has failed, slow and unknown payments, exchanged purchases, holds that
# were given up, deliveries, and a raffle before a waiting room.

declare -A kept

# write_exceptions YEAR
write_exceptions() {
    put_drop outlet 'products.SCARF.stock = 20' 'products.GLOVE.stock = 20'
    change drop start outlet --yes
    write_payment_exceptions
    change product restock SCARF 5 --delivery NOTE-1
    printf '%s\n' SKU,Delivered GLOVE,3 SCARF,2 >note.csv
    change product import note.csv --delivery NOTE-2 --delivery-column Delivered
    put_list both "$1" "waiting_list.raffle_opens = '30d'" \
        'products.CAP.stock = 2' '[waiting_room]' "wave = '500ms'" "ticket_time = '1d'"
    wait_for early CAP
    join both visitor
    change group create orders
    change group create strict --max-attempts 7
}

# `bounced` has failed, and `retried` has then paid again. The hold of `transfer` has ended, but its
# slow payment can still buy. Staff have dismissed one of the two unknown payments of `manual`.
write_payment_exceptions() {
    local name
    for name in bounced retried; do
        purchase "$name" SCARF=2
        change payment return "${kept[$name]}" --failed-payment "pay-$name"
    done
    hold retried 2 SCARF
    settle sold retried pay-retried-2
    purchase resized SCARF=2
    change exchange 'resized#1' SCARF --for GLOVE --id SWAP-6
    hold transfer 1 GLOVE --hold 100ms
    wait_until shows '.outcome == "not_held"' cart show transfer
    expect not_held payment notice "${kept[transfer]}" --slow
    hold manual 1 GLOVE
    expect confirmed cart confirm manual GLOVE --user manual
    settle unknown manual pay-manual
    settle unknown manual pay-manual-2
    change payment dismiss "${kept[manual]}" pay-manual-2
    curl -sSf -o /dev/null --oauth2-bearer "$(cat admin.token)" -X PUT "${http:?}/v1/carts/stalled" \
        -H 'Sluice-Attempt: 00000000000000b2' -H 'Sluice-Given-Up: 00000000000000a1' \
        --json '{"user": "stalled", "one_purchase": true, "items": [{"product": "GLOVE", "quantity": 1}]}'
}

report_exceptions() {
    local name
    for name in bounced retried resized transfer manual stalled early; do step - cart show "$name"; done
    for name in orders strict; do only='del(.last, .lag)' step - group show "$name"; done
    step - payment unknown
    step - drop results outlet
    step - drop show both
}

continue_exceptions() {
    step_settle sold bounced pay-bounced
    step_settle refund/cancelled bounced pay-bounced-2
    step_settle sold retried pay-retried-2
    step_hold reserved bounced 2 SCARF
    step_settle sold resized pay-resized
    step 'done' payment return "${kept[resized]}" GLOVE --id NEW-70
    step_settle sold transfer pay-transfer
    step unchanged product restock SCARF 5 --delivery NOTE-1
    step - product restock GLOVE 4 --delivery NOTE-2
    only='{ok}' step - drop start both --yes
    keep_offer early
    step_offer early
    step - drop results outlet
}

# Neither the log nor the order table has these. Prints the list of the payment provider.
sell_in_last_instant() {
    local time
    purchase unseen SCARF
    hold pending 1 GLOVE
    time=$(env "${clock[@]:?}" date -u +%FT%TZ)
    echo payment,state,time,reference,cart,user,items
    echo "pay-open,paid,$time,${kept[open]},,,"
    echo "pay-unseen,paid,$time,${kept[unseen]},unseen,unseen,\"{\"\"SCARF\"\": 1}\""
    echo "pay-pending,authorised,$time,${kept[pending]},pending,pending,\"{\"\"GLOVE\"\": 1}\""
}

report_replayed() {
    report_exceptions
    report_restored
    step_settle sold unseen pay-unseen
    step_settle sold pending pay-pending
    continue_exceptions
}
