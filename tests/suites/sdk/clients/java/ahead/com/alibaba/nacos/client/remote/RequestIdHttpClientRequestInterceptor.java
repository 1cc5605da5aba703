package com.alibaba.nacos.client.remote;

import com.alibaba.nacos.common.http.client.HttpClientRequestInterceptor;
import com.alibaba.nacos.common.http.client.response.HttpClientResponse;
import com.alibaba.nacos.common.model.RequestHttpEntity;
import java.net.URI;

/**
 * Replaces the one class that nacos-client 3.3 needs from its nacos-client-basic and that 3.2 does not have. The
 * original adds a header to requests over HTTP, this one changes nothing.
 */
public final class RequestIdHttpClientRequestInterceptor implements HttpClientRequestInterceptor {
    @Override
    public boolean isIntercept(URI uri, String method, RequestHttpEntity entity) {
        return false;
    }

    @Override
    public HttpClientResponse intercept() {
        throw new IllegalStateException("isIntercept is always false");
    }
}
