"""Who a client is (TLS and SASL), and what it may do (ACLs)."""
