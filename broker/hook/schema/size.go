package schema

// NotificationBytes estimates the memory that a queued notification keeps, in bytes. fill sets its arguments.
func NotificationBytes(fill func(*Values)) int64 {
	var v Values
	fill(&v)
	return v.argumentBytes() + int64(v.Client.CertBytes())
}

// ArgumentBytes is NotificationBytes without the client's certificate.
func ArgumentBytes(fill func(*Values)) int64 {
	var v Values
	fill(&v)
	return v.argumentBytes()
}

func (v *Values) argumentBytes() int64 {
	const perNotification, perTopic, perText = 512, 160, 16
	n := perNotification + len(v.Key.ClientID)
	if v.Client != nil {
		n += len(v.Client.Username) + v.Client.Grants().Bytes() // the session may end first
	}
	if v.Message != nil {
		n += v.Message.Size()
	}
	for i := range v.Topics {
		n += perTopic + len(v.Topics[i].Filter)
	}
	for _, filter := range v.Filters {
		n += perText + len(filter)
	}
	if p := v.Properties; p != nil {
		n += len(p.AuthMethod) + len(p.AuthData)
		for _, u := range p.User {
			n += 2*perText + len(u.Key) + len(u.Value)
		}
	}
	return int64(n)
}
