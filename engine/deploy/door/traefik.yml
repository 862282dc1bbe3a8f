# Traefik asks the door about each request, and passes it on to the shop itself.
# This is a file of its dynamic configuration. Change the addresses. See docs/guides/door-gateways.md.
# For several doors, add traefik-doors.yml.
#
#   sluice door --rules rules.toml --trusted-proxy 127.0.0.1 \
#       --shop-health http://127.0.0.1:8000/

http:
  routers:
    # The waiting page and its requests.
    sluice-door:
      rule: PathPrefix(`/_sluice/`)
      service: sluice-door
    shop:
      rule: PathPrefix(`/`)
      middlewares: [sluice-door]
      service: shop
    shop-preflight:
      rule: Method(`OPTIONS`) && !PathPrefix(`/_sluice/`)
      middlewares: [sluice-preflight, sluice-door]
      service: shop

  middlewares:
    sluice-door:
      chain:
        middlewares: [sluice-forged, sluice-question]

    # A load balancer passes these headers of a visitor on. Never ask the door without this step.
    sluice-forged:
      headers:
        customRequestHeaders:
          X-Forwarded-Host: ""
          X-Forwarded-Method: ""
          X-Forwarded-Prefix: ""
          X-Forwarded-Uri: ""
          Forwarded: ""
          # After an upgrade to HTTP/2, further requests would reach the shop without a question.
          HTTP2-Settings: ""

    sluice-question:
      forwardAuth:
        address: http://127.0.0.1:7280/_sluice-auth
        # The entry point keeps an address and a scheme only from its forwardedHeaders.trustedIPs.
        trustForwardHeader: true
        # Traefik removes these headers from the visitor's request, and then copies the door's.
        authResponseHeadersRegex: (?i)^(sluice[^a-z0-9]|x.original.ur|x.rewrite.url|x.forwarded.(host|uri))
        # Otherwise it would send the visitor to the address of the door.
        preserveLocationHeader: true

    # With this status, the door answers the preflight of a storefront itself.
    sluice-preflight:
      errors:
        status: ["428"]
        statusRewrites:
          "428": 204
        service: sluice-door
        query: /_sluice-auth/preflight

  services:
    sluice-door:
      loadBalancer:
        servers:
          - url: http://127.0.0.1:7280
    shop:
      loadBalancer:
        servers:
          - url: http://127.0.0.1:8000
