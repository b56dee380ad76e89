package bridge

// Twins returns how many brokers are known by their bridges here.
func (s *Bridges) Twins() int {
	s.peerClients.mu.RLock()
	defer s.peerClients.mu.RUnlock()
	return len(s.peerClients.byBrokerID)
}

// BrokerID returns the name by which other brokers know this one.
func (s *Bridges) BrokerID() string { return s.brokerID }

// Proven returns the client identifier of the bridge that has proven an ID, or "".
func (s *Bridges) Proven(brokerID string) string {
	s.peerClients.mu.RLock()
	defer s.peerClients.mu.RUnlock()
	if c := s.peerClients.byBrokerID[brokerID]; c.proven {
		return c.key.ClientID
	}
	return ""
}
